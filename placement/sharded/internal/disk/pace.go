package disk

import (
	"sync"
	"time"
)

// Speed is a judgement of a disk. Its numbers are those of DiskSpeed in the wire schema.
type Speed uint8

const (
	// Quick is a sound disk, or one that has not been timed.
	Quick Speed = iota
	// Sluggish is a disk that was not clearly quick in the last window.
	Sluggish
	// Slow is a disk that has been slow for a while, and has not been quick for a longer one since.
	Slow
)

const (
	// Commits are judged in windows of at least this length, by the mean of their delays.
	paceWindow = 5 * time.Second
	// A window is slow above slowDelay, and quick below quickDelay.
	slowDelay  = 150 * time.Millisecond
	quickDelay = slowDelay / 2
	// A disk becomes Slow after slowWindows in a row, and ceases to be after quickWindows.
	slowWindows  = 3
	quickWindows = 12
	// The delay of a commit is its duration beyond these times for its size. So a sound disk is quick under any load.
	timePerWrite = 250 * time.Microsecond
	timePerByte  = 50 * time.Nanosecond
	// probeInterval is the longest time without a commit while a disk is in doubt.
	probeInterval = 2 * time.Second
)

// Pace finds out whether a disk is slow, from the times of its commits. The zero value is ready, and safe for concurrent use.
type Pace struct {
	mu      sync.Mutex
	summary PaceSummary
	// windowBegan is the start of the first commit of the open window, which has windowCommits with a total of windowDelay.
	windowBegan   time.Time
	windowCommits int64
	windowDelay   time.Duration
	// slowStreak and quickStreak count the latest windows that were all slow, or all quick.
	slowStreak, quickStreak int
	lastEnded               time.Time
}

// PaceSummary is what a Pace knows at one time.
type PaceSummary struct {
	Speed Speed
	// IsSlowNow is true if the last window was slow, and the open one does not look better.
	IsSlowNow bool
	// Delay is the mean delay in the last slow window.
	Delay time.Duration
	// Commits counts all commits, and Total is the sum of their durations.
	Commits int64
	Total   time.Duration
}

// Add notes a commit that has succeeded.
func (p *Pace) Add(b Batch, began, ended time.Time) {
	allowance := time.Duration(len(b.Notes)) * timePerWrite
	for _, data := range b.Data {
		allowance += time.Duration(len(data)) * timePerByte
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.summary.Commits++
	p.summary.Total += ended.Sub(began)
	p.lastEnded = ended
	if p.windowCommits == 0 {
		p.windowBegan = began
	}
	p.windowCommits++
	p.windowDelay += max(ended.Sub(began)-allowance, 0)
	if ended.Sub(p.windowBegan) >= paceWindow {
		p.closeWindow()
	}
}

func (p *Pace) meanDelay() time.Duration {
	return p.windowDelay / time.Duration(max(p.windowCommits, 1))
}

func (p *Pace) closeWindow() {
	delay := p.meanDelay()
	p.windowCommits = 0
	p.windowDelay = 0
	switch {
	case delay > slowDelay:
		p.summary.Delay = delay
		p.slowStreak++
		p.quickStreak = 0
	case delay < quickDelay:
		p.slowStreak = 0
		p.quickStreak++
	default:
		p.slowStreak = 0
		p.quickStreak = 0
	}
	staysSlow := p.summary.Speed == Slow && p.quickStreak < quickWindows
	switch {
	case staysSlow || p.slowStreak >= slowWindows:
		p.summary.Speed = Slow
	case p.quickStreak == 0:
		p.summary.Speed = Sluggish
	default:
		p.summary.Speed = Quick
	}
}

// Summary returns the present judgement.
func (p *Pace) Summary() PaceSummary {
	p.mu.Lock()
	defer p.mu.Unlock()
	summary := p.summary
	summary.IsSlowNow = p.slowStreak > 0 && (p.windowCommits == 0 || p.meanDelay() > slowDelay)
	return summary
}

// NeedsProbe reports whether the disk is in doubt, and gets too few commits to settle that.
func (p *Pace) NeedsProbe(now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	isInDoubt := p.summary.Speed == Slow || p.slowStreak > 0 || p.meanDelay() > slowDelay
	return isInDoubt && now.Sub(p.lastEnded) >= probeInterval
}

package draw

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestLengthsCoverTheirRange(t *testing.T) {
	const least, most = 100 * time.Millisecond, 1000 * time.Second
	r := rand.New(rand.NewPCG(testenv.Seed(1), 0))
	for name, c := range map[string]struct {
		draw   func(r *rand.Rand, least, most time.Duration) time.Duration
		median time.Duration
	}{"Between": {Between, 10 * time.Second}, "MostlyLong": {MostlyLong, 67 * time.Second}} {
		lengths := make([]time.Duration, 10_000)
		for i := range lengths {
			lengths[i] = c.draw(r, least, most)
		}
		slices.Sort(lengths)
		within := func(what string, got, from, to time.Duration) {
			if got < from || got > to {
				t.Errorf("%s: the %s is %v, want %v to %v", name, what, got, from, to)
			}
		}
		within("shortest", lengths[0], least, 2*least)
		within("median", lengths[len(lengths)/2], c.median/2, 2*c.median)
		within("longest", lengths[len(lengths)-1], most/2, most)
	}
}

// victim records its faults.
type victim []string

func (v *victim) Pause(time.Duration)        { *v = append(*v, "pause") }
func (v *victim) Sleep(time.Duration)        { *v = append(*v, "sleep") }
func (v *victim) CutOff(time.Duration)       { *v = append(*v, "cut") }
func (v *victim) CutOffOneWay(time.Duration) { *v = append(*v, "one way") }
func (v *victim) SplitOff(time.Duration)     { *v = append(*v, "split") }
func (v *victim) crash(time.Duration)        { *v = append(*v, "crash") }

func TestCheckersGetEveryKind(t *testing.T) {
	var got victim
	for _, begin := range Faults((*victim).crash) {
		begin(&got, time.Second)
	}
	if want := (victim{"pause", "sleep", "cut", "one way", "split", "crash"}); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

package draw

import "time"

// Node is a *sim.Node, or a type that embeds one. Package sim imports this package.
type Node interface {
	// Pause stops the process for a time.
	Pause(time.Duration)
	// Sleep suspends its host.
	Sleep(time.Duration)
	// CutOff cuts all its links.
	CutOff(time.Duration)
	// CutOffOneWay cuts them in one direction.
	CutOffOneWay(time.Duration)
	// SplitOff partitions the cluster.
	SplitOff(time.Duration)
}

// Kind is a kind of fault that ends by itself, and loses nothing that a process has. So it suits every checker.
type Kind[N Node] struct {
	Name  string
	Begin func(victim N, d time.Duration)
}

// Stalls returns the faults in which a process stands still.
func Stalls[N Node]() []Kind[N] {
	return []Kind[N]{{"pause", N.Pause}, {"suspension", N.Sleep}}
}

// Cuts returns the faults in which links are missing.
func Cuts[N Node]() []Kind[N] {
	return []Kind[N]{{"outage", N.CutOff}, {"one-way outage", N.CutOffOneWay}, {"partition", N.SplitOff}}
}

// Kinds returns the stalls and the cuts.
func Kinds[N Node]() []Kind[N] { return append(Stalls[N](), Cuts[N]()...) }

// Faults returns all Kinds and then a checker's own faults, in the form that sim.Cluster.Disturb takes.
func Faults[N Node](own ...func(N, time.Duration)) []func(N, time.Duration) {
	var common []func(N, time.Duration)
	for _, kind := range Kinds[N]() {
		common = append(common, kind.Begin)
	}
	return append(common, own...)
}

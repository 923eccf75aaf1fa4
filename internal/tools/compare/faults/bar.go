package main

// bar is what hearsay must achieve in a measure.
type bar struct {
	measure measure
	text    string
	holds   func(hearsay, memberlist summary) bool
}

// isMissed judges the results. A run of hearsay that timed out misses every bar.
func (b bar) isMissed(hearsay, memberlist summary) bool {
	return hearsay.Late > 0 || !b.holds(hearsay, memberlist)
}

// atMost limits the mean.
func (m measure) atMost(limit float64) bar {
	return bar{m, "≤ " + number(limit), func(s, _ summary) bool { return s.Mean <= limit }}
}

// exactly demands a value of every run.
func (m measure) exactly(value float64) bar {
	return bar{m, number(value), func(s, _ summary) bool { return s.Min == value && s.Max == value }}
}

// atMostMemberlist compares the means.
func (m measure) atMostMemberlist() bar {
	return bar{m, "≤ memberlist", func(s, other summary) bool { return s.Mean <= other.Mean }}
}

// unlimited shows a measure, and demands only that no run times out.
func (m measure) unlimited() bar {
	return bar{m, "", func(_, _ summary) bool { return true }}
}

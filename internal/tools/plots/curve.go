package main

import (
	"fmt"
	"strings"
)

// curveLine is a library in a plot of the curve.
type curveLine struct {
	series
	// labelPlace has the SVG attributes that put the labels of the two lines on opposite sides.
	labelPlace string
}

var curveSeries = []curveLine{
	{allSeries[0].renamed("memberlist", "memberlist, SuspicionMult"), `dx="6" dy="-6" text-anchor="start"`},
	{allSeries[1].renamed("hearsay", "hearsay, pause_tolerance"), `dx="-6" dy="12" text-anchor="end"`},
}

// renamed returns a series with the same colour and marker.
func (s series) renamed(variant, label string) series {
	s.variant, s.label = variant, label
	return s
}

func pauseDeaths(p curvePoint) float64  { return p.PauseDeaths.Mean }
func outageDeaths(p curvePoint) float64 { return p.OutageDeaths.Mean }

// axis maps values to pixels, linearly from zero.
type axis struct {
	from, to float64 // in pixels
	step     float64
	steps    int
}

func newAxis(from, to, highest float64) axis {
	step, steps := grid(highest)
	return axis{from, to, step, steps}
}

func (a axis) position(value float64) float64 {
	return a.from + (a.to-a.from)*value/(a.step*float64(a.steps))
}

// curveCanvas is a plot of false deaths against detection time.
type curveCanvas struct {
	drawing
	deaths func(curvePoint) float64
	x, y   axis
}

// curvePlot draws a line for each library, with a point for each of its settings.
func curvePlot(d detectorData, deaths func(curvePoint) float64, title string) string {
	const labelRoom = 10 // below points without deaths
	var slowest, most float64
	for _, p := range d.Curve {
		slowest, most = max(slowest, p.Detection.Mean), max(most, deaths(p))
	}
	c := &curveCanvas{deaths: deaths, x: newAxis(left, right, slowest), y: newAxis(bottom-labelRoom, top, most)}
	c.begin(title)
	c.axes()
	for i, s := range curveSeries {
		c.legend(i, len(curveSeries), s.series)
		c.line(s, d.curveOf(s.variant))
	}
	return c.end("Means; lower and further left is better")
}

func (c *curveCanvas) axes() {
	for i := range c.y.steps + 1 {
		tick := c.y.step * float64(i)
		c.add(`<path d="M%d %.1fH%d" stroke="#d8dee4"/>`, left, c.y.position(tick), right)
		c.add(`<text x="%d" y="%.1f" text-anchor="end">%.0f</text>`, left-8, c.y.position(tick)+4, tick)
	}
	for i := range c.x.steps + 1 {
		tick := c.x.step * float64(i)
		c.add(`<text x="%.1f" y="%d">%.0f s</text>`, c.x.position(tick), bottom+19, tick)
	}
	c.add(`<text transform="translate(26 %d) rotate(-90)">False deaths</text>`, (top+bottom)/2)
	c.add(`<text x="%d" y="%d">Time to detect a silent crash</text>`, (left+right)/2, bottom+37)
}

func (c *curveCanvas) line(s curveLine, points []curvePoint) {
	c.add(`<g fill="%s" font-size="11">`, s.colour)
	var corners []string
	for _, p := range points {
		x, y := c.x.position(p.Detection.Mean), c.y.position(c.deaths(p))
		corner := fmt.Sprintf("%.1f %.1f", x, y)
		c.add(`<path d="M%s%s"/>`, corner, s.marker)
		c.add(`<text x="%.1f" y="%.1f" %s>%s</text>`, x, y, s.labelPlace, p.Setting)
		corners = append(corners, corner)
	}
	c.add(`<path d="M%s" fill="none" stroke="%s" stroke-width="2"/>`, strings.Join(corners, "L"), s.colour)
	c.add(`</g>`)
}

package main

import (
	"fmt"
	"math"
)

// The size of a plot and the edges of its data area, in pixels.
const (
	width, height            = 440, 310
	left, right, top, bottom = 66, 424, 72, 242
	// seriesGap separates the series horizontally, so that their whiskers do not overlap.
	seriesGap = 8
)

// canvas is an SVG plot. Cluster sizes are evenly spaced, and the vertical axis is linear from zero.
type canvas struct {
	drawing
	data   data
	metric metric
	step   float64 // between grid lines, in the metric's unit
	steps  int
}

// plot draws the median and range of a metric by cluster size.
func plot(d data, m metric, title string) string {
	c := &canvas{data: d, metric: m}
	highest, note := 0.0, "Median and range; lower is better"
	for _, s := range allSeries {
		for _, nodes := range d.sizes() {
			got := d.sample(s, nodes, m)
			for _, value := range got.Values {
				highest = max(highest, value*m.scale)
			}
			if got.Late > 0 {
				note = "Median and range; an arrow marks timeouts; lower is better"
			}
		}
	}
	c.step, c.steps = grid(highest)
	c.begin(title)
	c.axes()
	for i, s := range allSeries {
		c.legend(i, len(allSeries), s)
		c.line(i, s)
	}
	return c.end(note)
}

// grid returns a round step, and how many of them cover a value.
func grid(highest float64) (step float64, steps int) {
	const maxSteps = 7
	for power := 1.0; ; power *= 10 {
		for _, step := range []float64{power, 2 * power, 5 * power} {
			if highest <= step*maxSteps {
				return step, max(1, int(math.Ceil(highest/step)))
			}
		}
	}
}

// x returns the position of the i-th cluster size.
func (c *canvas) x(i int) int { return left + (right-left)*(2*i+1)/(2*len(c.data.sizes())) }

// y returns the position of a sample. Timeouts are at the top edge.
func (c *canvas) y(value float64) float64 {
	return max(top, bottom-(bottom-top)*value*c.metric.scale/(c.step*float64(c.steps)))
}

func (c *canvas) axes() {
	for i := range c.steps + 1 {
		tick := c.step * float64(i)
		y := c.y(tick / c.metric.scale)
		c.add(`<path d="M%d %.1fH%d" stroke="#d8dee4"/>`, left, y, right)
		c.add(`<text x="%d" y="%.1f" text-anchor="end">%.0f %s</text>`, left-8, y+4, tick, c.metric.unit)
	}
	for i, nodes := range c.data.sizes() {
		c.add(`<text x="%d" y="%d">%d</text>`, c.x(i), bottom+19, nodes)
	}
	c.add(`<text x="%d" y="%d">Nodes</text>`, (left+right)/2, bottom+37)
}

// line draws the whiskers and medians of a series. A median that timed out leaves a gap.
func (c *canvas) line(index int, s series) {
	c.add(`<g fill="none" stroke="%s">`, s.colour)
	path, pen := "", "M"
	for i, nodes := range c.data.sizes() {
		x := c.x(i) + (2*index+1-len(allSeries))*seriesGap/2
		low, median, high := c.data.sample(s, nodes, c.metric).spread()
		tip := "m-3 0h6"
		if math.IsInf(high, 1) {
			tip = "m-4 6l4 -6l4 6"
		}
		c.add(`<path d="M%d %.1fh6m-3 0V%.1f%s"/>`, x-3, c.y(low), c.y(high), tip)
		if math.IsInf(median, 1) {
			pen = "M"
			continue
		}
		point := fmt.Sprintf("%d %.1f", x, c.y(median))
		c.add(`<path d="M%s%s" fill="%s" stroke="none"/>`, point, s.marker, s.colour)
		path, pen = path+pen+point, "L"
	}
	c.add(`<path d="%s" stroke-width="2"/>`, path)
	c.add(`</g>`)
}

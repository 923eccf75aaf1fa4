// Package livepage serves the web UI, which shows a running cluster: its members by zone, suspicions, nodes with
// different views, and changes as they happen. The UI loads nothing from other hosts, and costs nothing while nobody
// has it open.
//
// The page in the assets directory draws the frames of package frame. Package simulation replaces main.js to draw a
// simulated cluster in the same page.
package livepage

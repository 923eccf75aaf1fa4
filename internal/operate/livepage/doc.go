// Package livepage serves the web UI, which shows a running cluster: its problems, members, maps, jobs and topics, and changes as
// they happen. The UI loads nothing from other hosts. All open pages share one feed, which does nothing while there is none.
//
//	link.go       the secret that guards all routes
//	handler.go    the routes
//	events.go     the stream of events for one page
//	feed.go       what all pages share, with the recent changes
//	source.go     samples of a node in this process; quorum.go and details.go add to them
//	inspector.go  the checks of the whole cluster, which run in the background
//	overview.go   the verdict and the lists that follow from them
//	state.go      the page of the typed cluster state
//
// The page in the assets directory draws the frames of package frame. Package simulation replaces main.js to draw a
// simulated cluster in the same page.
package livepage

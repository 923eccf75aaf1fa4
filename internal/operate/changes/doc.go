// Package changes turns the rosters of a node into changes of its members. The event stream of the admin API,
// "hearsay watch" and the event handlers of the agent all get their changes here.
//
// A [Change] is the difference between two states of one member. A [Net] combines several changes of a member into one. A
// [Feed] follows a node, and keeps a Net for its reader. So a slow reader loses nothing and has no backlog, and the work is
// in proportion to the members that change.
package changes

// Package suspicion has the rules by which the failure detector of package membership decides, free of timers and messages.
// evidence.go says what a failed probe proves, and which members check a suspicion. rules.go says how long a node waits for
// which evidence, how long a dead member delays its return, and when a link counts as lossy.
package suspicion

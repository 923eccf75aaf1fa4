// Package suspicion has the rules of evidence by which the detector of package membership decides: what a
// failed probe proves, which members confirm an accusation, and how long a node waits for which evidence.
// rules.go has the table of evidence and waits.
package suspicion

// Detector keeps the type of the deprecated field membership.Config.Detector.
type Detector any

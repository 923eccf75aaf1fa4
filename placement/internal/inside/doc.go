// Package inside gives package sharded the parts of a placement that are not public. Package placement cannot export
// them to one package only, so it sets the functions here when it is initialized.
package inside

// Package private lets a public type have a part that only the packages of this module can reach. The type embeds a [Part]
// under an unexported alias, and so gains no exported field or method.
package private

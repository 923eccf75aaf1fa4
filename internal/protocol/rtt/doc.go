// Package rtt measures round trips. An [Estimator] tells how long to wait for an answer under the present load, and a
// [Table] how far each member and each zone is.
package rtt

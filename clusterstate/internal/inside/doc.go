// Package inside has what the packages clusterstatetest and lawtest need of package clusterstate beyond its public names.
// Package clusterstate sets the variables when it is initialized.
package inside

// Package inside has what package clusterstatetest needs of package clusterstate beyond its public names. Package
// clusterstate sets the variables when it is initialized.
package inside

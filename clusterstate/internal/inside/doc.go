// Package inside has what the packages clusterstatetest and lawtest need of package clusterstate beyond its public names.
package inside

// Package adminaddr has the address at which an agent and the commands meet, and the rights of its socket.
package adminaddr

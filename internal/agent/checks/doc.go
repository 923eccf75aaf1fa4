// Package checks runs an agent's health checks, and publishes the health of the member and of its services.
//
// A check has subjects: the services that it names, or else the member. The health of a subject is the worst result of
// its checks. The node combines that with what an operator has reported.
//
// A check is pending until its first result. Until then it keeps the health that each subject had when it was added,
// which is unhealthy at startup and for a new service. A reload therefore neither removes a working subject nor restores
// a broken one.
package checks

// Package checks runs an agent's health checks, and publishes the health of the member and of its services.
//
// A check has subjects: the services that it names, or else the member. The health of a subject is the worst result of
// its checks. The node combines that with what an operator has reported.
//
// A check is pending until its first result. Until then it keeps the health that each subject had when it was added,
// which is unhealthy at startup and for a new service. A reload therefore neither removes a working subject nor restores
// a broken one.
//
// The agent joins before its checks pass, since a service may need the member list to become healthy. Its record marks it as
// unhealthy, because member state can arrive later. Warnings are opt-in: treating every exit code 1 as a warning would keep
// most failed services available.
package checks

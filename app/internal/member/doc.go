// Package member has the private state of an app.App, which package app and its simulation both set up.
package member

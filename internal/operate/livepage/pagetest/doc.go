// Package pagetest tests the web UI in Chromium. "make page-test" runs it.
package pagetest

// Package pagetest tests the web UI in Chromium. ".ci/step page-test" runs it.
package pagetest

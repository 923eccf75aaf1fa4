// Package exactjson decodes JSON strings without loss. Package json replaces all that is not UTF-8 by U+FFFD, and reports
// no error.
package exactjson

// Package compactjson removes the spaces that protojson adds at random, so that equal messages have equal JSON. json.Compact
// would parse the text again, which adds a fifth to the time of a conversion.
package compactjson

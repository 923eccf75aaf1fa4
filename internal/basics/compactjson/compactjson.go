package compactjson

// InPlace removes the spaces outside the strings of valid JSON on one line, and returns the shortened text.
func InPlace(text []byte) []byte {
	kept := text[:0]
	isInString, isEscaped := false, false
	for _, c := range text {
		switch {
		case isEscaped:
			isEscaped = false
		case c == '\\':
			isEscaped = true
		case c == '"':
			isInString = !isInString
		case c == ' ' && !isInString:
			continue
		}
		kept = append(kept, c)
	}
	return kept
}

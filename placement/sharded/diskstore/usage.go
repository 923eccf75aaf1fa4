package diskstore

// usage estimates how much of a database its data takes. The rest can take new data, because bbolt never shrinks its file.
//
// The number of free pages alone would mislead in both ways. Scattered deletions free none, although new keys fit into their gaps,
// and scattered free pages are of no use to a large value. But a file that grows has shown that it is full. So usage counts from the
// last growth, or else from the free pages at the opening. It is immutable.
type usage struct {
	// fileBytes is the size of all pages, and liveBytes that of their contents (summary.LiveBytes).
	fileBytes, liveBytes int64
	// usedAtMark is the size of the used pages at the last growth or the opening, and liveAtMark the liveBytes then.
	usedAtMark, liveAtMark int64
}

// markedUsage returns the usage of a file in which some bytes are known to be free.
func markedUsage(fileBytes, freeBytes, liveBytes int64) *usage {
	return &usage{fileBytes: fileBytes, liveBytes: liveBytes, usedAtMark: fileBytes - freeBytes, liveAtMark: liveBytes}
}

// after returns the usage after a transaction.
func (u usage) after(fileBytes, liveBytes int64) *usage {
	if fileBytes > u.fileBytes && liveBytes >= u.liveBytes { // deletions enlarge the file only for the copies of their pages
		return markedUsage(fileBytes, 0, liveBytes)
	}
	u.fileBytes = fileBytes
	u.liveBytes = liveBytes
	return &u
}

func (u usage) usedBytes() int64 {
	if u.liveBytes < u.liveAtMark {
		return int64(float64(u.usedAtMark) * float64(u.liveBytes) / float64(u.liveAtMark))
	}
	return min(u.fileBytes, u.usedAtMark+u.liveBytes-u.liveAtMark)
}

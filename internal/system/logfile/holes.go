package logfile

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"io"
)

// Until a sync, the sectors of a delta reach the disk in any order. So a power failure can leave holes in the last delta:
// sectors that read as zeros. This file tells the scanner whether that explains a wrong checksum.
//
// A confirmed last delta of which the disk has later zeroed a sector looks the same. Replicas make up for that, as they do for
// a backup. Raft cannot: a voter must never forget a vote or an entry. So a hole in a log of the kind Quorum is damage.

// sectorBytes is the smallest unit that a disk writes.
const sectorBytes = 512

// holeOrDamaged is tornOrDamaged for a part of a frame that may also have holes.
func (s *scanner) holeOrDamaged(wrong []byte, cause string) error {
	from, to := s.offset-int64(len(wrong)), s.offset
	verdict := s.tornOrDamaged(wrong, cause)
	// The header and the first delta may be from Replace, which syncs them before they become the log.
	isAppended := s.last.offset > 0
	if verdict == errEnd || !s.allowsHoles || !isAppended {
		return verdict
	}
	hasHole, err := s.hasZeroSector(from, to)
	if err != nil {
		return err
	}
	if !hasHole {
		return verdict
	}
	isFollowed, err := s.hasLaterDelta()
	if err != nil {
		return err
	}
	if isFollowed {
		return verdict
	}
	return errEnd
}

// mayBeInLastDelta reports whether the frame that was just read can belong to the last delta. If its mark is lost, only a full
// page counts as a sign that the rest of the log continues the same delta.
func (s *scanner) mayBeInLastDelta(length uint32, mark byte) bool {
	if s.offset == s.size || mark == markMore {
		return true
	}
	return mark == 0 && length == maxPageBytes
}

// hasZeroSector reports whether a range touches a sector that has only zeros behind the last complete delta.
func (s *scanner) hasZeroSector(from, to int64) (bool, error) {
	var buffer, zeros [sectorBytes]byte
	for sector := from - from%sectorBytes; sector < to; sector += sectorBytes {
		begin, end := max(sector, s.end.offset), min(sector+sectorBytes, s.size)
		content := buffer[:end-begin]
		n, err := s.source.ReadAt(content, begin)
		if n < len(content) {
			return false, err
		}
		if bytes.Equal(content, zeros[:n]) {
			return true, nil
		}
	}
	return false, nil
}

// hasLaterDelta reports whether another delta begins behind the start of the present frame. That proves that the frame was
// synced. Such a place can be recognised without the earlier bytes, because the checksum of a head continues that of the tail
// before it.
func (s *scanner) hasLaterDelta() (bool, error) {
	rest := bufio.NewReader(io.NewSectionReader(s.source, s.frame, s.size-s.frame))
	for {
		window, err := rest.Peek(tailBytes + headBytes)
		if err == io.EOF {
			return false, nil
		}
		if err != nil {
			return false, err
		}
		tail, head := window[:tailBytes], window[tailBytes:]
		if tail[tailBytes-1] == markLast {
			sum := crc32.Update(binary.LittleEndian.Uint32(tail), castagnoli, head[:4])
			if sum == binary.LittleEndian.Uint32(head[4:]) {
				return true, nil
			}
		}
		_, _ = rest.Discard(1) // the byte is in the buffer
	}
}

// isOneBitOff reports whether one flipped bit among size bytes, including their checksum, explains the difference (XOR) between
// the stored and the computed checksum. Without this test, such damage to a page that really has zeros would pass as a hole.
func isOneBitOff(difference uint32, size int) bool {
	effect := uint32(1) << 31 // of the last bit; each earlier bit goes through one more step of the CRC
	for range 8 * size {
		if effect == difference {
			return true
		}
		effect = effect>>1 ^ (effect&1)*crc32.Castagnoli
	}
	return false
}

package manual

import (
	"fmt"
	"regexp"
	"strings"
)

// Page is a parsed Markdown file.
type Page struct {
	// Path is relative to the root of the repository.
	Path string
	// Prose is the text outside fenced code blocks.
	Prose  string
	Blocks []Block
}

// Block is a fenced code block.
type Block struct {
	// Position is the page and line of the opening fence.
	Position string
	// Introduction is the last line of prose before the block.
	Introduction string
	Language     string
	Code         string
}

var fence = regexp.MustCompile("^( *)```(\\S*)\\s*$")

// Parse separates the prose of a page from its code blocks.
func Parse(path, text string) (Page, error) {
	page := Page{Path: path}
	var prose strings.Builder
	var open *Block
	var indent, introduction string
	for i, line := range strings.SplitAfter(text, "\n") {
		match := fence.FindStringSubmatch(line)
		switch {
		case match != nil && open == nil:
			indent = match[1]
			open = &Block{Position: fmt.Sprint(path, ":", i+1), Introduction: introduction, Language: match[2]}
		case match != nil:
			page.Blocks, open = append(page.Blocks, *open), nil
		case open != nil:
			open.Code += strings.TrimPrefix(line, indent)
		default:
			prose.WriteString(line)
			if trimmed := strings.TrimSpace(line); trimmed != "" {
				introduction = trimmed
			}
		}
	}
	if open != nil {
		return Page{}, fmt.Errorf("%s: the code block is not closed", open.Position)
	}
	page.Prose = prose.String()
	return page, nil
}

// BlocksIn returns the code blocks of one language.
func (p Page) BlocksIn(language string) (blocks []Block) {
	for _, b := range p.Blocks {
		if b.Language == language {
			blocks = append(blocks, b)
		}
	}
	return blocks
}

var (
	heading     = regexp.MustCompile(`(?m)^#+ (.*)$`)
	notInAnchor = regexp.MustCompile(`[^\pL\pN_ -]`)
	codeSpan    = regexp.MustCompile("`[^`]*`")
	linkTarget  = regexp.MustCompile(`\]\(([^)\s]*)\)`)
)

// Anchors returns the fragments that GitHub derives from the headings.
func (p Page) Anchors() (anchors []string) {
	seen := map[string]int{}
	for _, match := range heading.FindAllStringSubmatch(p.Prose, -1) {
		anchor := strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(match[1]), ""), " ", "-")
		seen[anchor]++
		if seen[anchor] > 1 {
			anchor = fmt.Sprint(anchor, "-", seen[anchor]-1)
		}
		anchors = append(anchors, anchor)
	}
	return anchors
}

// Links returns the targets of all links and images.
func (p Page) Links() (targets []string) {
	for _, match := range linkTarget.FindAllStringSubmatch(codeSpan.ReplaceAllString(p.Prose, ""), -1) {
		targets = append(targets, match[1])
	}
	return targets
}

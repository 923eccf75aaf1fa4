package status

import (
	"mime"
	"strconv"
	"strings"
)

// kind is the type of a metric family.
type kind string

const (
	counter kind = "counter"
	gauge   kind = "gauge"
	// info is a family with the value 1. Its labels contain the information.
	// OpenMetrics has a type for it. In the older text format it is a gauge.
	info kind = "info"
	// histogram is a family without samples of its own. The following families of the
	// kind part contain them.
	histogram kind = "histogram"
	part      kind = "part"
)

// suffixes end the names of samples. In OpenMetrics, the name of the family has
// no suffix.
var suffixes = map[kind]string{counter: "_total", gauge: "", info: "_info"}

// family is one metric with its samples.
type family struct {
	// name has no prefix and no suffix. name and help are ASCII and need no
	// escapes.
	name string
	kind kind
	help string
	// collect calls add for each sample.
	collect func(s *snapshot, add func(value float64, labels ...Label))
}

// prefix begins all names.
const prefix = "hearsay_"

// exposition returns the metrics of a node as text, in the format of
// OpenMetrics or in the text format 0.0.4.
func exposition(families []family, s *snapshot, isOpenMetrics bool) []byte {
	b := make([]byte, 0, 16<<10)
	for _, f := range families {
		sample, name, kind := prefix+f.name+suffixes[f.kind], prefix+f.name, f.kind
		if !isOpenMetrics {
			name = sample
			if f.kind == info {
				kind = gauge
			}
		}
		if kind != part {
			b = append(b, "# HELP "+name+" "+f.help+"\n# TYPE "+name+" "+string(kind)+"\n"...)
		}
		f.collect(s, func(value float64, labels ...Label) { b = appendSample(b, sample, value, labels) })
	}
	if isOpenMetrics {
		b = append(b, "# EOF\n"...)
	}
	return b
}

// appendSample appends the line of one sample.
func appendSample(b []byte, name string, value float64, labels []Label) []byte {
	b = append(b, name...)
	for i, l := range labels {
		b = append(b, "{,"[min(i, 1)])
		b = append(append(b, l.Name...), `="`...)
		b = append(append(b, labelEscaper.Replace(l.Value)...), '"')
	}
	if len(labels) > 0 {
		b = append(b, '}')
	}
	b = strconv.AppendFloat(append(b, ' '), value, 'f', -1, 64)
	return append(b, '\n')
}

// labelEscaper escapes the value of a label.
var labelEscaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)

// prefersOpenMetrics reports whether the Accept headers of a request prefer
// OpenMetrics to plain text.
func prefersOpenMetrics(accept []string) bool {
	openMetrics, plain := 0.0, 0.0
	for part := range strings.SplitSeq(strings.Join(accept, ","), ",") {
		mediaType, parameters, err := mime.ParseMediaType(part)
		if err != nil {
			continue
		}
		quality := 1.0
		if q, hasQuality := parameters["q"]; hasQuality {
			if quality, err = strconv.ParseFloat(q, 64); err != nil {
				continue
			}
		}
		switch mediaType {
		case "application/openmetrics-text":
			openMetrics = max(openMetrics, quality)
		case "text/plain":
			plain = max(plain, quality)
		}
	}
	return openMetrics > 0 && openMetrics >= plain
}

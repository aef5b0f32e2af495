package workbook

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/xuri/excelize/v2"
)

// noFormat is an ID that is neither predefined nor custom. With it the library returns 15 digits, where General would round to 10.
const noFormat = 163

// format is the part of a number format that changes how a value is spelled. The zero value is that of a plain number. A format
// never drops a part of the value: a date keeps its time of day even if the spreadsheet hides it.
type format struct {
	digits                int // pad with zeros to this many digits before the point
	date, clock, duration bool
	milliseconds          bool // write them even if they are zero
}

// takeFormats removes the workbook's number formats in memory, and returns the format of each style. As displayed, numbers would be
// rounded and decorated; as stored, dates would be day counts and 007 would be 7.
func takeFormats(f *excelize.File) []format {
	if f.Styles == nil || f.Styles.CellXfs == nil {
		return nil
	}
	custom := map[int]format{}
	if f.Styles.NumFmts != nil {
		for _, defined := range f.Styles.NumFmts.NumFmt {
			custom[defined.NumFmtID] = parseFormat(defined.FormatCode)
		}
		f.Styles.NumFmts = nil // The library searches this list for every cell.
	}
	formats := make([]format, len(f.Styles.CellXfs.Xf))
	for i, style := range f.Styles.CellXfs.Xf {
		if id := style.NumFmtID; id != nil {
			var isCustom bool
			if formats[i], isCustom = custom[*id]; !isCustom {
				formats[i] = builtInFormat(*id)
			}
		}
		f.Styles.CellXfs.Xf[i].NumFmtID = new(noFormat)
	}
	return formats
}

func builtInFormat(id int) format {
	switch {
	case id == 22:
		return format{date: true, clock: true}
	case id == 46:
		return format{duration: true}
	case 18 <= id && id <= 21, id == 32, id == 33, id == 45, id == 47:
		return format{clock: true, milliseconds: id == 47}
	case 14 <= id && id <= 17, 27 <= id && id <= 36, 50 <= id && id <= 58:
		return format{date: true}
	}
	return format{}
}

var (
	elapsedTime = regexp.MustCompile(`\[(h+|m+|s+)\]`)
	// decoration matches quoted and escaped text, padding, colors and locales.
	decoration     = regexp.MustCompile(`"[^"]*"|[\\_*].|\[[^\]]*\]`)
	leadingZeros   = regexp.MustCompile(`^0{2,30}$`)
	secondFraction = regexp.MustCompile(`s[.,]0+`)
)

func parseFormat(code string) format {
	code = strings.ToLower(code)
	if leadingZeros.MatchString(code) {
		return format{digits: len(code)}
	}
	letters := decoration.ReplaceAllString(elapsedTime.ReplaceAllString(code, "$1"), "")
	letters, _, _ = strings.Cut(letters, ";") // The other sections are for negative numbers, zero and text.
	milliseconds := secondFraction.MatchString(letters)
	switch clock := strings.ContainsAny(letters, "hs"); {
	case strings.ContainsAny(secondFraction.ReplaceAllString(letters, "s"), "0#?") || strings.Contains(letters, "general"):
		return format{} // Its letters are a unit of measure, as in 0.0 m.
	case elapsedTime.MatchString(code):
		return format{duration: true, milliseconds: milliseconds}
	case clock:
		return format{date: strings.ContainsAny(letters, "yd"), clock: true, milliseconds: milliseconds}
	}
	return format{date: strings.ContainsAny(letters, "ymd")}
}

const (
	msPerDay = 24 * 60 * 60 * 1000
	// maxDays is the day count of the year 10000.
	maxDays = 2_958_466
	// maxClockDays is the largest value in a time format that is read as a duration, and not as a date with a time.
	maxClockDays = 366
	// phantomDay is 1900-02-29, which spreadsheets count although it did not exist.
	phantomDay = 60
)

// spell returns the text for a number as the library returns it. A value that the format cannot express stays a number.
func (f format) spell(number string, from1904 bool) string {
	value, err := strconv.ParseFloat(number, 64)
	switch {
	case err != nil || f == format{}:
		return number
	case f.digits > 0:
		return padWithZeros(number, f.digits)
	case !(value >= 0 && value < maxDays):
		return number
	}
	ms := int64(math.Round(value * msPerDay))
	days, ofDay := int(ms/msPerDay), ms%msPerDay
	switch {
	case f.duration, !f.date && days > 0 && days <= maxClockDays:
		return f.spellTime(ms, 1)
	case days == 0 && f.clock && (!f.date || !from1904):
		return f.spellTime(ms, 2)
	case !from1904 && (days == 0 || days == phantomDay):
		return number
	}
	date := spellDate(days, from1904)
	if f.clock || ofDay > 0 {
		return date + " " + f.spellTime(ofDay, 2)
	}
	return date
}

func spellDate(days int, from1904 bool) string {
	switch {
	case from1904:
		return time.Date(1904, time.January, 1+days, 0, 0, 0, 0, time.UTC).Format(time.DateOnly)
	case days > phantomDay:
		days--
	}
	return time.Date(1900, time.January, days, 0, 0, 0, 0, time.UTC).Format(time.DateOnly)
}

func (f format) spellTime(ms int64, hourDigits int) string {
	text := fmt.Sprintf("%0*d:%02d:%02d", hourDigits, ms/3_600_000, ms/60_000%60, ms/1000%60)
	if f.milliseconds || ms%1000 > 0 {
		text += fmt.Sprintf(".%03d", ms%1000)
	}
	return text
}

func padWithZeros(number string, digits int) string {
	unsigned := strings.TrimPrefix(number, "-")
	whole, _, _ := strings.Cut(unsigned, ".")
	if len(whole) >= digits || strings.ContainsAny(number, "eE") {
		return number
	}
	return strings.TrimSuffix(number, unsigned) + strings.Repeat("0", digits-len(whole)) + unsigned
}

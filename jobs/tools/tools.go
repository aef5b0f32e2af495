// Package tools is the short, reviewed table of common programs and the conda-forge packages that contain them. It never guesses a
// package from a program's name. A nightly test runs each entry on a real file in the sandbox.
package tools

import (
	"slices"
	"strconv"
	"strings"

	"idlegrid/jobs/lists"
)

// Tool is an entry of the table.
type Tool struct {
	Package  string   // its name on conda-forge
	With     []string // further packages, without which common uses fail or silently differ
	Programs []string
	// Difference is one sentence about the parts that Debian's build has and these packages lack. It is empty if none is known.
	Difference string
	// differsFrom is the first major version to which Difference applies, or 0.
	differsFrom int

	versionOption string
	banner        string            // a regular expression for the output of versionOption; its group is the version
	versionFrom   map[string]string // for the tool's own scripts: the program in the same folder that reports the version
	ambiguous     []string          // the programs whose names other software uses too
	marks         []string          // the file of an ambiguous program contains one of these texts
}

// Count is the number of PCs that have a program, that lack it, and that have not reported on it.
type Count struct{ Have, Lack, Unknown int }

// All returns the table. The caller may modify the result.
func All() []Tool {
	names := strings.Fields
	return []Tool{
		{
			Package: "ffmpeg", Programs: names("ffmpeg ffprobe"), versionOption: "-version", banner: `^ff\w+ version n?(\S+)`,
			// Speex, Xvid, vidstab, zscale, rubberband and, before version 8, WebP output are missing too, but give an error.
			Difference: "conda-forge's ffmpeg can use other codecs in .ogg, .ogv and .mkv: it lacks Theora, and libvorbis before 7.1",
		},
		{
			Package: "imagemagick", Programs: names("magick convert mogrify identify montage composite compare"),
			versionOption: "-version", banner: `^Version: ImageMagick (\S+)`,
			ambiguous: names("convert identify montage composite compare"), marks: names("Magick"),
			// It is an HDRI build. DjVu and WMF are missing too, but give an error.
			Difference: "conda-forge's ImageMagick does not clip pixel values between steps, and its default font is not Helvetica",
		},
		{Package: "tesseract", Programs: names("tesseract"), versionOption: "--version", banner: `^tesseract v?(\S+)`},
		{
			Package: "poppler", With: names("font-ttf-dejavu"), // a serif substitute for fonts that are not embedded
			Programs:      names("pdftotext pdftoppm pdftocairo pdftohtml pdftops pdfinfo pdfimages pdffonts pdfseparate pdfunite"),
			versionOption: "-v", banner: `^pdf\w+ version (\S+)\s+Copyright .* Poppler`,
			// poppler-data is installed, but the relocated library does not find it.
			Difference:  "from version 25.02, conda-forge's Poppler finds no CMaps, so it can omit Chinese, Japanese and Korean text",
			differsFrom: 25,
		},
		{
			Package: "ghostscript", Programs: names("gs ps2pdf pdf2ps"), versionOption: "-v", banner: `^\w+ Ghostscript (\S+)`,
			versionFrom: map[string]string{"ps2pdf": "gs", "pdf2ps": "gs"}, ambiguous: names("gs"), marks: names("gsapi_ Ghostscript"),
			Difference: "conda-forge's Ghostscript ignores the system's paper size, so PostScript that sets none gets US Letter",
		},
		{Package: "pandoc", Programs: names("pandoc"), versionOption: "--version", banner: `^pandoc(?:\.exe)? (\S+)`},
		{
			Package: "gdal", With: names("libgdal"), // the plugins for netCDF, HDF, GRIB, JPEG 2000 and other formats
			Programs:      names("gdalinfo gdal_translate gdalwarp gdaldem gdalbuildvrt gdaladdo gdal_rasterize gdal_contour ogr2ogr ogrinfo"),
			versionOption: "--version", banner: `^GDAL ([^\s,]+)`,
			// The grids are in proj-data, which has about 800 MB. HEIF, MySQL and ODBC are missing too, but give an error.
			Difference: "conda-forge's GDAL has no geoid or datum grids, so transformed heights and positions can differ from yours",
		},
		{Package: "gromacs", Programs: names("gmx"), versionOption: "--version", banner: `^GROMACS version:\s+(?:VERSION )?(\S+)`},
		{
			Package: "r-base", Programs: names("R Rscript"), versionOption: "--version",
			banner:      `^(?:Rscript \(R\)|R scripting front-end) version (\S+(?: Under development)?)`,
			versionFrom: map[string]string{"R": "Rscript"}, ambiguous: names("R"),
			// A job gets the recommended packages that its scripts load. Adding r-recommended could force an older R.
			Difference: `conda-forge's R has another iconv, so ASCII//TRANSLIT turns accents into punctuation, as in M"uller`,
		},
		// AMR and WavPack are missing, but give an error.
		{Package: "sox", Programs: names("sox"), versionOption: "--version", banner: `\bSoX(?:_ng)? v(\S*)`},
		{
			Package: "lame", Programs: names("lame"), versionOption: "--version", banner: `^LAME .*?version (\S+)`,
			// It is built without libsndfile, and version 4 also without iconv.
			Difference: "conda-forge's LAME garbles accents in tags from version 4, and cannot read FLAC, Ogg or compressed WAV files",
		},
		{Package: "libflac", Programs: names("flac metaflac"), versionOption: "--version", banner: `^(?:meta)?flac (\S+)`},
		{Package: "jq", Programs: names("jq"), versionOption: "--version", banner: `^jq-(\S*)`},
		{Package: "qpdf", Programs: names("qpdf"), versionOption: "--version", banner: `^qpdf(?:\.exe)? version (\S+)`},
		{
			Package: "graphviz", With: names("font-ttf-dejavu"), // the default serif font, which determines the sizes of nodes
			Programs: names("dot neato"), versionOption: "-V", banner: ` - graphviz version (\S+)`,
			ambiguous: names("dot"), marks: names("gvParseArgs"),
		},
	}
}

// DifferenceIn returns Difference, or "" if it does not apply to a version. An empty version is unknown.
func (t Tool) DifferenceIn(version string) string {
	text, _, _ := strings.Cut(version, ".")
	if major, err := strconv.Atoi(text); err == nil && major < t.differsFrom {
		return ""
	}
	return t.Difference
}

// Lookup returns the tool that has a program of exactly this name. A path matches nothing.
func Lookup(program string) (Tool, bool) {
	return lists.Find(All(), func(t Tool) bool { return slices.Contains(t.Programs, program) })
}

// Programs returns the programs of all tools.
func Programs() (programs []string) {
	for _, t := range All() {
		programs = append(programs, t.Programs...)
	}
	return programs
}

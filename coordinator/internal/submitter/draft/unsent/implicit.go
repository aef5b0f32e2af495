package unsent

import (
	"cmp"
	"regexp"
)

// The names of the attributes that files lose on their way to the PCs and back.
const (
	fileTimes       = "the files' modification times"
	filePermissions = "the files' permissions"
)

// The categories of a locale.
const (
	collation  = "LC_COLLATE"
	characters = "LC_CTYPE"
	numbers    = "LC_NUMERIC"
	dates      = "LC_TIME"
)

// dependency lists things of one kind that a program or library uses without being told.
type dependency struct {
	// pattern matches the use. Its first group is the name of the program or library.
	pattern *regexp.Regexp
	use     use
	names   []string // a variable's name may end with *
}

func depends(pattern string, u use, names ...string) dependency {
	return dependency{pattern: regexp.MustCompile(pattern), use: u, names: names}
}

// commandDependencies match a program's name and its arguments, each of which is followed by a space.
var commandDependencies = []dependency{
	depends(`^(sort|comm|join|ls) `, useLocale, collation),
	depends(`^([ef]?grep|sed|g?awk) .*\[[^]]*\pL-\pL`, useLocale, collation),
	depends(`^(sort) `, useLanguage, numbers),
	depends(`^([ef]?grep|sed|g?awk|rev) `, useLocale, characters),
	depends(`^(wc) (?:.* )?(?:-\w*[mwL]|--chars|--words)`, useLocale, characters),
	depends(`^(seq|numfmt) |^(printf) .*%[-\d.']*[feg]`, useLanguage, numbers),
	depends(`^(printf) .*%'`, useLocale, numbers),
	depends(`^(date) `, useLanguage, dates),
	depends(`^(date) .*%[cxXr]`, useLocale, dates),
	depends(`^(xz) `, useVariable, "XZ_OPT", "XZ_DEFAULTS"),
	depends(`^(gzip) `, useVariable, "GZIP"),
	depends(`^(zstd) `, useVariable, "ZSTD_CLEVEL"),
	depends(`^(tar) `, useVariable, "TAR_OPTIONS"),
	depends(`^(ls|du) `, useVariable, "BLOCK_SIZE", "TIME_STYLE"),
	depends(`^(perl) `, useVariable, "PERL5LIB", "PERL5OPT", "PERL_UNICODE"),
	depends(`^(java) `, useVariable, "CLASSPATH", "JAVA_TOOL_OPTIONS", "_JAVA_OPTIONS"),
	depends(`^(gdal\w*|ogr\w*)(?:\.py)? `, useVariable, "GDAL_*", "OGR_*", "OSR_*", "SHAPE_*"),
	depends(`^(Rscript|R) `, useName, ".Rprofile", ".Renviron"),
	// Commands that only copy times and permissions, such as tar and rsync, are harmless.
	depends(`^(ls) (?:.* )?-[A-Za-z]*t|^(date|touch) (?:.* )?(?:-r|--reference)|^(cp) (?:.* )?(?:-[A-Za-z]*u|--update)`, useAttribute, fileTimes),
	depends(`^(find) .*(?:-[acm](?:time|min) |-[ac]?newer|%[ACTt])|^(test|\[) .* -[no]t |^(touch) (?:.* )?-[dt]`, useAttribute, fileTimes),
	// make would take an outdated target for a current one, unless it has -B or --always-make.
	depends(`^(make) (?:(?:[^-\s]\S*|-[^B\s-][^B\s]*|-[Cf]\S*|--(?:[^a\s]|as)\S*)? )*$`, useAttribute, fileTimes),
	depends(`^(stat) (?:[^%]*$|.*%[-\d.]*[w-zW-Z])`, useAttribute, fileTimes),
	// The executable bit travels, so chmod +x and chmod 755 work.
	depends(`^(stat) .*%[aAuUgG]|^(find) .*-(?:perm|user|group) |^(chown|chgrp) |^(chmod) (?:-R )?(?:[ugoa]*(?:[-=][rwx]|\+[rwx]*[rwst])|0?[0-6]\d\d |0?7[0-46]\d )`, useAttribute, filePermissions),
}

// pythonDependencies apply to every command that runs Python.
var pythonDependencies = []dependency{
	depends(`()`, useVariable, "PYTHONPATH", "PYTHONHASHSEED", "PYTHONOPTIMIZE", "PYTHONWARNINGS", "PYTHONIOENCODING"),
}

// codeDependencies match the text of a script in any language but a shell's.
var codeDependencies = []dependency{
	depends(`(dotenv)`, useName, ".env"),
	depends(`(matplotlib)`, useName, "matplotlibrc"),
	depends(`\b(osgeo|rasterio|fiona|geopandas|terra)\b`, useVariable, "GDAL_*", "OGR_*", "OSR_*", "SHAPE_*"),
	depends(`\b(hash)\(`, useVariable, "PYTHONHASHSEED"),
	depends(`\b(strxfrm|strcoll)\(`, useLocale, collation),
	depends(`\b(setlocale)\(`, useLocale, collation, numbers, dates),
	depends(`\b(get[cm]time|st_[cm]time(?:_ns)?|st_birthtime|utime|file\.mtime)\b`, useAttribute, fileTimes),
	depends(`\b(st_uid|st_gid|S_IMODE|filemode)\b[^=]|\b(chmod)\(.*\b0o?[0-6]\d\d\b`, useAttribute, filePermissions),
}

// rDependencies match an R script, in addition to codeDependencies.
var rDependencies = []dependency{
	depends(`()`, useName, ".Rprofile", ".Renviron"),
	depends(`\b(sort|order|factor)\(`, useLocale, collation),
	depends(`\b(weekdays|months)\(|(%[aAbB])(?:[^A-Za-z]|$)`, useLanguage, dates),
}

// implicitMentions returns the mentions for the dependencies that match a text. user is the name for a pattern that captures none.
func implicitMentions(dependencies []dependency, text, user string) (mentions []mention) {
	for _, d := range dependencies {
		match := d.pattern.FindStringSubmatch(text)
		if match == nil {
			continue
		}
		through := cmp.Or(append(match[1:], user)...)
		for _, name := range d.names {
			mentions = append(mentions, mention{text: name, use: d.use, through: through})
		}
	}
	return mentions
}

package conda

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"strings"

	"idlegrid/agent/executor/internal/host"
)

// equivalents has Go functions for the activation scripts that Python, numpy, pandas and SciPy bring along on win-64, so that
// these install where cmd.exe cannot run batch files. The key is the SHA-256 of the script with LF line ends. A script that differs
// in any other way is run by the shell. TestWindowsPython fails if the current packages have another script.
var equivalents = map[string]func(variableList) variableList{
	"663ad0fc4505288643eb05eccc145103ecaf4713bcddd3466e1c378802bf7b7c": activateOpenSSL, // 3.2
	"ea1259da89f48cea2179cf2d42d3b290146cbc8ae3e2b8fd64250a570923cf7c": activateOpenSSL, // 3.5 to 4.0
	"15d51748d8d2f58219dd38aa1822976d99149d4e6dd8917439fcd58f87d94a63": activateLibxml2, // 2.13 to 2.15; numpy needs it through MKL
}

// equivalentOf returns the function that has the effect of an activation script, or nil.
func (in *installer) equivalentOf(script string) func(variableList) variableList {
	text, err := readSmallFile(in.root, script)
	if err != nil {
		return nil // The shell may still be able to run it, for example if it is large.
	}
	return equivalents[fmt.Sprintf("%x", sha256.Sum256(bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))))]
}

// activateOpenSSL selects the environment's certificates, unless others are selected.
func activateOpenSSL(v variableList) variableList {
	for kind, name := range map[string]string{"FILE": "cacert.pem", "DIR": "certs"} {
		if v.get("SSL_CERT_"+kind) == "" {
			v = v.with("SSL_CERT_"+kind+"="+v.get("CONDA_PREFIX")+`\Library\ssl\`+name, "__CONDA_OPENSSL_CERT_"+kind+"_SET=1")
		}
	}
	return v
}

// activateLibxml2 appends the environment's XML catalog to a list of URLs.
func activateLibxml2(v variableList) variableList {
	catalogs := "file:///" + strings.NewReplacer(" ", "%20", `\`, "/").Replace(v.get("CONDA_PREFIX")) + "/etc/xml/catalog"
	if earlier := v.get("XML_CATALOG_FILES"); earlier != "" {
		v, catalogs = v.with("xml_catalog_files_libxml2="+earlier), earlier+" "+catalogs
	}
	return v.with("XML_CATALOG_FILES=" + catalogs)
}

// variableList holds NAME=value pairs with distinct names.
type variableList []string

func (v variableList) get(name string) (value string) {
	if i := host.IndexVariable(v, name+"="); i >= 0 {
		_, value, _ = strings.Cut(v[i], "=")
	}
	return value
}

// with adds or replaces variables. Like append, it may change v.
func (v variableList) with(variables ...string) variableList {
	for _, variable := range variables {
		v = host.SetVariable(v, variable)
	}
	return v
}

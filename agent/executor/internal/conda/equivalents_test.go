package conda

import (
	"slices"
	"testing"
)

func TestEquivalents(t *testing.T) {
	const prefix, catalog = `CONDA_PREFIX=C:\my env`, "file:///C:/my%20env/etc/xml/catalog"
	for name, c := range map[string]struct {
		apply        func(variableList) variableList
		before, want variableList
	}{
		"OpenSSL": {activateOpenSSL, nil, variableList{
			`SSL_CERT_DIR=C:\my env\Library\ssl\certs`, `SSL_CERT_FILE=C:\my env\Library\ssl\cacert.pem`,
			"__CONDA_OPENSSL_CERT_DIR_SET=1", "__CONDA_OPENSSL_CERT_FILE_SET=1",
		}},
		"OpenSSL with a chosen file": {activateOpenSSL, variableList{"SSL_CERT_FILE=own", "SSL_CERT_DIR="}, variableList{
			`SSL_CERT_DIR=C:\my env\Library\ssl\certs`, "SSL_CERT_FILE=own", "__CONDA_OPENSSL_CERT_DIR_SET=1",
		}},
		"libxml2": {activateLibxml2, nil, variableList{"XML_CATALOG_FILES=" + catalog}},
		"libxml2 with another catalog": {activateLibxml2, variableList{"XML_CATALOG_FILES=own"}, variableList{
			"XML_CATALOG_FILES=own " + catalog, "xml_catalog_files_libxml2=own",
		}},
	} {
		got := c.apply(c.before.with(prefix))
		if slices.Sort(got); !slices.Equal(got, append(variableList{prefix}, c.want...)) {
			t.Errorf("%s: got %q", name, got)
		}
	}
}

package identity

import (
	"crypto/x509"
	"strings"
)

// WithOrganisation returns an authority that names the grid's organisation in the certificates that it issues. An empty
// name is left out.
func (a *Authority) WithOrganisation(name string) *Authority {
	named := *a
	named.organisation = nil
	if name != "" {
		named.organisation = []string{name}
	}
	return &named
}

// Organisation returns the organisation that runs the grid, or "" if the certificate names none.
func (id *Identity) Organisation() string {
	leaf, err := x509.ParseCertificate(id.Chain[0])
	if err != nil {
		return "" // New has verified the chain
	}
	return strings.Join(leaf.Subject.Organization, ", ")
}

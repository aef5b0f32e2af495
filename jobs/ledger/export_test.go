package ledger

// NewWithPages is New with so many bundles per page.
func NewWithPages(terms Terms, pageBundles uint64) *Ledger {
	l := New(terms)
	l.makePages(pageBundles)
	l.recount()
	return l
}

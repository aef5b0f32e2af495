# A wheel from "make packages" has the version of the other packages here.
__version__ = "0.0.0"

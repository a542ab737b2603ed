"""Values, errors and encodings that all other parts of the client use."""

// SwiftPM needs a header. The target only runs code at start-up, and declares nothing.

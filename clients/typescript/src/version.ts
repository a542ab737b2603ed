/** The version of this package. `Tools/version` writes it. */
export const VERSION = "0.8.0";

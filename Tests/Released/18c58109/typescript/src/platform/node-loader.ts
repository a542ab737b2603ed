// Only Node loads this file. It must run before the client's other modules.

import {createRequire} from "node:module";

import {provideLoader} from "./node-modules.js";

// Built-in modules resolve from any path, and a bundle may have no URL of its own.
provideLoader(createRequire("/"));

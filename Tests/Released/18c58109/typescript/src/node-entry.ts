// The package's entry point in Node. Browsers load index.js.

import "./platform/node-loader.js";

export * from "./index.js";

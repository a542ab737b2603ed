import {execFile, spawn} from "node:child_process";
import {once} from "node:events";
import {mkdtemp, rm} from "node:fs/promises";
import {tmpdir} from "node:os";
import {join} from "node:path";
import {createInterface} from "node:readline";
import {promisify} from "node:util";

/** A hub process with its own data folder. MOAI_FLOW names the binary. */
export class RealHub {
  static async start() {
    const hub = new RealHub();
    hub.folder = await mkdtemp(join(tmpdir(), "moaiflow-"));
    // A test that crashes must not leave its hub running.
    process.once("exit", () => hub.process.kill("SIGKILL"));
    await hub.launch();
    return hub;
  }

  /** Starts the process. After `kill`, it gets the same port again. */
  async launch(...more) {
    const port = this.url ? new URL(this.url).port : "0";
    const options = ["serve", "--data", this.data, "--port", port, "--log-level", "error", ...more];
    this.process = spawn(process.env.MOAI_FLOW, options, {stdio: ["ignore", "pipe", "inherit"]});
    this.exited = once(this.process, "exit");
    const failed = this.exited.then(([status]) => [`the hub exited with status ${status}`]);
    const [line] = await Promise.race([once(createInterface(this.process.stdout), "line"), failed]);
    if (!line.startsWith("listening on ")) throw new Error(line);
    this.url = line.slice("listening on ".length);
  }

  /** Runs a command on the hub's data folder, and returns its output. */
  async command(...words) {
    return (await promisify(execFile)(process.env.MOAI_FLOW, [...words, "--data", this.data])).stdout;
  }

  async kill() {
    this.process.kill("SIGKILL");
    await this.exited;
  }

  get data() {
    return join(this.folder, "data");
  }

  /** The number of requests that are waiting at the hub. */
  async waits() {
    const metrics = await (await fetch(`${this.url}/metrics`)).text();
    return Number(/^moai_flow_waits (\d+)$/m.exec(metrics)[1]);
  }

  async close() {
    await this.kill();
    await rm(this.folder, {recursive: true});
  }
}

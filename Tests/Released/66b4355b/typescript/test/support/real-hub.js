import {spawn} from "node:child_process";
import {once} from "node:events";
import {mkdtemp, rm} from "node:fs/promises";
import {tmpdir} from "node:os";
import {join} from "node:path";
import {createInterface} from "node:readline";

/** A hub process with its own data folder. MOAI_FLOW names the binary. */
export class RealHub {
  static async start() {
    const hub = new RealHub();
    hub.folder = await mkdtemp(join(tmpdir(), "moaiflow-"));
    const options = ["serve", "--data", hub.data, "--port", "0", "--log-level", "error"];
    hub.process = spawn(process.env.MOAI_FLOW, options, {stdio: ["ignore", "pipe", "inherit"]});
    hub.exited = once(hub.process, "exit");
    // A test that crashes must not leave its hub running.
    process.once("exit", () => hub.process.kill("SIGKILL"));
    const failed = hub.exited.then(([status]) => [`the hub exited with status ${status}`]);
    const [line] = await Promise.race([once(createInterface(hub.process.stdout), "line"), failed]);
    if (!line.startsWith("listening on ")) throw new Error(line);
    hub.url = line.slice("listening on ".length);
    return hub;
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
    this.process.kill("SIGKILL");
    await this.exited;
    await rm(this.folder, {recursive: true});
  }
}

import Foundation
import MoaiFlow
import MoaiFlowWorkspace

/// The demo's agent in Python.
enum DemoPython {
  /// Returns nil unless the `python3` on the `PATH` can import the client.
  static func writer(hub: String, seconds: Double) throws -> DemoProcess? {
    let probe = try? ChildProcess.run(["python3", "-B", "-c", "from moaiflow import Hub"], timeout: .seconds(60))
    guard probe?.status == 0 else { return nil }
    return try DemoProcess("pythonista", ["python3", "-B", "-c", script, hub, "\(seconds)"], [:])
  }

  private static let script = """
    import json, sys, time
    from moaiflow import Hub

    url, seconds = sys.argv[1], float(sys.argv[2])
    name = "pythonista"
    state = Hub(url).swarm().join(name).state
    end = time.monotonic() + seconds
    increments, added, field, own, round = 0, [], None, None, 0
    while time.monotonic() < end:
        round += 1
        if round % 4 == 0:
            state.increment("demo/requests")
            increments += 1
        elif round % 4 == 1:
            added.append(f"{name}-task-{round}")
            state.add("demo/tasks", added[-1])
        elif round % 4 == 2:
            state.put("demo/config", name, round)
            field = round
        else:
            state.set(f"demo/status/{name}", round)
            own = round
    print(json.dumps({"agent": name, "increments": increments, "added": added, "field": field, "own": own,
                      "writes": round}))
    """
}

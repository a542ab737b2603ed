/** The latest position that this client has seen in each swarm of a cluster. A hub catches up to it before a read. */
export class Positions {
  private readonly seen = new Map<string, {epoch: string, revision: bigint}>();

  cursor(swarm: string|undefined): string|undefined {
    const position = swarm === undefined ? undefined : this.seen.get(swarm);
    return position && `${position.epoch}-${position.revision}`;
  }

  note(swarm: string|undefined, cursor: string|undefined): void {
    const [, epoch, digits] = /^([0-9a-f]{16})-(\d{1,19})$/.exec(cursor ?? "") ?? [];
    if (swarm === undefined || !epoch || !digits) return;
    const known = this.seen.get(swarm);
    const revision = BigInt(digits);
    // Another epoch means that the swarm has been replaced.
    if (!known || known.epoch !== epoch || known.revision < revision) this.seen.set(swarm, {epoch, revision});
  }
}

/** A node of an AVL tree. Nodes never change, so the versions of a map share them. */
interface Node<Value> {
  readonly key: string;
  readonly value: Value;
  readonly left: Tree<Value>;
  readonly right: Tree<Value>;
  readonly height: number;
}

type Tree<Value> = Node<Value>|undefined;
type Entry<Value> = Pick<Node<Value>, "key"|"value">;

/** An immutable map in the order of its keys. A change returns a new map, and costs O(log n). */
export class SortedMap<Value> implements ReadonlyMap<string, Value> {
  constructor(private readonly root: Tree<Value> = undefined, readonly size = 0) {}

  get(key: string): Value|undefined {
    return find(this.root, key)?.value;
  }

  has(key: string): boolean {
    return find(this.root, key) !== undefined;
  }

  with(key: string, value: Value): SortedMap<Value> {
    return new SortedMap(insert(this.root, {key, value}), this.size + Number(!this.has(key)));
  }

  /** Returns the same map if it does not have the key. */
  without(key: string): SortedMap<Value> {
    return this.has(key) ? new SortedMap(remove(this.root, key), this.size - 1) : this;
  }

  forEach(callback: (value: Value, key: string, map: ReadonlyMap<string, Value>) => void, thisArg?: unknown): void {
    for (const {key, value} of nodesOf(this.root)) callback.call(thisArg, value, key, this);
  }

  * entries(): IterableIterator<[string, Value]> {
    for (const {key, value} of nodesOf(this.root)) yield [key, value];
  }

  * keys(): IterableIterator<string> {
    for (const {key} of nodesOf(this.root)) yield key;
  }

  * values(): IterableIterator<Value> {
    for (const {value} of nodesOf(this.root)) yield value;
  }

  [Symbol.iterator](): IterableIterator<[string, Value]> {
    return this.entries();
  }

  /** Makes Node's `console.log` show the entries instead of the tree. */
  [Symbol.for("nodejs.util.inspect.custom")](): Map<string, Value> {
    return new Map(this);
  }
}

function find<Value>(root: Tree<Value>, key: string): Tree<Value> {
  let node = root;
  while (node && node.key !== key) node = key < node.key ? node.left : node.right;
  return node;
}

function* nodesOf<Value>(root: Tree<Value>): Generator<Node<Value>> {
  const ancestors: Array<Node<Value>> = [];
  for (let next = root;;) {
    for (; next; next = next.left) ancestors.push(next);
    const node = ancestors.pop();
    if (!node) return;
    yield node;
    next = node.right;
  }
}

function insert<Value>(node: Tree<Value>, entry: Entry<Value>): Node<Value> {
  if (!node || node.key === entry.key) return join(node?.left, entry, node?.right);
  if (entry.key < node.key) return balance(insert(node.left, entry), node, node.right);
  return balance(node.left, node, insert(node.right, entry));
}

function remove<Value>(node: Tree<Value>, key: string): Tree<Value> {
  if (!node) return undefined;
  if (key < node.key) return balance(remove(node.left, key), node, node.right);
  if (key > node.key) return balance(node.left, node, remove(node.right, key));
  if (!node.right) return node.left;
  let successor = node.right;
  while (successor.left) successor = successor.left;
  return balance(node.left, successor, remove(node.right, successor.key));
}

const heightOf = (tree: Tree<unknown>) => tree?.height ?? 0;

function join<Value>(left: Tree<Value>, {key, value}: Entry<Value>, right: Tree<Value>): Node<Value> {
  return {key, value, left, right, height: 1 + Math.max(heightOf(left), heightOf(right))};
}

/** Joins two trees whose heights differ by at most 2. */
function balance<Value>(left: Tree<Value>, entry: Entry<Value>, right: Tree<Value>): Node<Value> {
  if (left && left.height > heightOf(right) + 1) {
    const {left: outer, right: inner} = left;
    if (!inner || inner.height <= heightOf(outer)) return join(outer, left, join(inner, entry, right));
    return join(join(outer, left, inner.left), inner, join(inner.right, entry, right));
  }
  if (right && right.height > heightOf(left) + 1) {
    const {left: inner, right: outer} = right;
    if (!inner || inner.height <= heightOf(outer)) return join(join(left, entry, inner), right, outer);
    return join(join(left, entry, inner.left), inner, join(inner.right, right, outer));
  }
  return join(left, entry, right);
}

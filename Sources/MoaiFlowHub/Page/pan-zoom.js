// Pans and zooms an SVG group with the mouse, touch gestures or the keyboard.

const maximumScale = 2.5;
const margin = 24;
/** A pointer that moves farther than this many pixels drags instead of clicking. */
const dragThreshold = 5;

/** @type {Record<string, number[]>} */
const panKeys = {
  ArrowLeft: [80, 0],
  ArrowRight: [-80, 0],
  ArrowUp: [0, 80],
  ArrowDown: [0, -80]
};

export class PanZoom {
  /**
   * @param {HTMLElement} viewport
   * @param {SVGGElement} content
   */
  constructor(viewport, content) {
    this.viewport = viewport;
    this.content = content;
    this.size = {width: 1, height: 1};
    this.x = 0;
    this.y = 0;
    this.scale = 1;
    /** The content stays fitted to the viewport until the user moves it. */
    this.isFitted = true;
    /** @type {Map<number, {x: number, y: number}>} */
    this.pointers = new Map();
    this.dragDistance = 0;

    viewport.addEventListener("pointerdown", (event) => this.onPointerDown(event));
    viewport.addEventListener("pointermove", (event) => this.onPointerMove(event));
    for (const type of /** @type {const} */ (["pointerup", "pointercancel", "pointerleave"])) {
      viewport.addEventListener(type, (event) => this.pointers.delete(event.pointerId));
    }
    viewport.addEventListener("click", (event) => {
      if (event.detail > 0 && this.dragDistance > dragThreshold) event.preventDefault();
    });
    viewport.addEventListener("dragstart", (event) => event.preventDefault());
    viewport.addEventListener("wheel", (event) => this.onWheel(event), {passive: false});
    viewport.addEventListener("keydown", (event) => this.onKey(event));
    new ResizeObserver(() => this.resize(this.size)).observe(viewport);
  }

  /** @param {{width: number, height: number}} size of the content */
  resize(size) {
    this.size = size;
    if (this.isFitted) this.fit();
  }

  fittingScale() {
    const {clientWidth, clientHeight} = this.viewport;
    const scale =
        Math.min((clientWidth - 2 * margin) / this.size.width, (clientHeight - 2 * margin) / this.size.height);
    return Math.max(0.001, Math.min(1, scale));
  }

  fit() {
    this.scale = this.fittingScale();
    this.x = (this.viewport.clientWidth - this.size.width * this.scale) / 2;
    this.y = (this.viewport.clientHeight - this.size.height * this.scale) / 2;
    this.pan(0, 0);
    this.isFitted = true;
  }

  /**
   * @param {number} dx
   * @param {number} dy
   */
  pan(dx, dy) {
    this.x += dx;
    this.y += dy;
    this.isFitted = false;
    this.content.setAttribute("transform", `translate(${this.x} ${this.y}) scale(${this.scale})`);
  }

  /**
   * @param {number} factor
   * @param {{x: number, y: number}} [center] the point that stays in place, in client coordinates
   */
  zoom(factor, center) {
    const bounds = this.viewport.getBoundingClientRect();
    const x = center ? center.x - bounds.left : bounds.width / 2;
    const y = center ? center.y - bounds.top : bounds.height / 2;
    const scale = Math.max(this.fittingScale() / 2, Math.min(maximumScale, this.scale * factor));
    const growth = scale / this.scale - 1;
    this.scale = scale;
    this.pan((this.x - x) * growth, (this.y - y) * growth);
  }

  /**
   * Pans an element to the center if part of it is outside the viewport.
   * @param {Element} element
   */
  reveal(element) {
    const [inner, outer] = [element.getBoundingClientRect(), this.viewport.getBoundingClientRect()];
    if (inner.left >= outer.left && inner.right <= outer.right && inner.top >= outer.top &&
        inner.bottom <= outer.bottom)
      return;
    this.pan(
        (outer.left + outer.right - inner.left - inner.right) / 2,
        (outer.top + outer.bottom - inner.top - inner.bottom) / 2);
  }

  /** @param {PointerEvent} event */
  onPointerDown(event) {
    if (event.button !== 0) return;
    if (!this.pointers.size) this.dragDistance = 0;
    this.pointers.set(event.pointerId, {x: event.clientX, y: event.clientY});
  }

  /** @param {PointerEvent} event */
  onPointerMove(event) {
    const from = this.pointers.get(event.pointerId);
    if (!from) return;
    const to = {x: event.clientX, y: event.clientY};
    this.pointers.set(event.pointerId, to);
    this.dragDistance += Math.hypot(to.x - from.x, to.y - from.y);
    // Capturing the pointer earlier would keep a click from reaching a link.
    if (this.dragDistance > dragThreshold) this.viewport.setPointerCapture(event.pointerId);
    const other = [...this.pointers.values()].find((pointer) => pointer !== to);
    if (!other) return this.pan(to.x - from.x, to.y - from.y);
    const distance = (/** @type {typeof to} */ point) => Math.max(1, Math.hypot(point.x - other.x, point.y - other.y));
    this.pan((to.x - from.x) / 2, (to.y - from.y) / 2);
    this.zoom(distance(to) / distance(from), {x: (to.x + other.x) / 2, y: (to.y + other.y) / 2});
  }

  /** @param {WheelEvent} event */
  onWheel(event) {
    event.preventDefault();
    const pixels = event.deltaMode === WheelEvent.DOM_DELTA_PIXEL ? event.deltaY : event.deltaY * 30;
    // A pinch on a trackpad arrives as small wheel events with the Control key.
    const exponent = Math.max(-0.4, Math.min(0.4, pixels * (event.ctrlKey ? -0.01 : -0.002)));
    this.zoom(Math.exp(exponent), {x: event.clientX, y: event.clientY});
  }

  /** @param {KeyboardEvent} event */
  onKey(event) {
    if (event.ctrlKey || event.metaKey || event.altKey) return;
    const step = panKeys[event.key];
    if (step) {
      this.pan(step[0], step[1]);
    } else if (["+", "=", "-"].includes(event.key)) {
      this.zoom(event.key === "-" ? 0.8 : 1.25);
    } else if (event.key === "0") {
      this.fit();
    } else {
      return;
    }
    event.preventDefault();
  }
}

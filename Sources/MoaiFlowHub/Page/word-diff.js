// Highlights the words in which versions of a text differ.
import {h} from "./dom.js";
import {truncate} from "./format.js";
import {matchItems} from "./sequence-diff.js";

/** The most characters to show of one version. */
const excerptLimit = 1500;
/** The characters to show before the first difference in a long text. */
const contextLength = 120;

/** @typedef {{content: Child[], isCut: boolean}} Excerpt */

/** @param {string} text */
function words(text) { return text.match(/[\p{L}\p{M}\p{N}_]+|[ \t]+|[^]/gu) ?? []; }

/**
 * Where the excerpts start: shortly before the first difference, unless the texts fit whole.
 * @param {string[]} texts
 */
function excerptStart(texts) {
  if (texts.length < 2 || texts.every((text) => text.length <= excerptLimit)) return 0;
  const [first] = texts;
  let common = 0;
  while (common < first.length && texts.every((text) => text[common] === first[common])) common += 1;
  const start = Math.max(0, common - contextLength);
  return start && start + first.slice(start, common).search(/(?<=\n)|(?<![\ud800-\udbff])(?!.*\n)/);
}

/**
 * @param {string[]} all the words of a version
 * @param {(index: number) => boolean} isChanged
 * @param {"del" | "ins"} tag
 */
function highlight(all, isChanged, tag) {
  /** @type {{text: string, isMarked: boolean}[]} */
  const runs = [];
  let room = excerptLimit;
  for (let index = 0; index < all.length && room > 0; index += 1) {
    const isBridge = all[index] === " " && isChanged(index - 1) && isChanged(index + 1);
    const [text, isMarked] = [truncate(all[index], excerptLimit), isChanged(index) || isBridge];
    if (runs[runs.length - 1]?.isMarked !== isMarked) runs.push({text: "", isMarked});
    runs[runs.length - 1].text += text;
    room -= text.length;
  }
  return runs.map(({text, isMarked}) => isMarked ? h(tag, {}, text) : text);
}

/**
 * Compares each version with the first one. The first excerpt marks the words that any version replaced, and the
 * others mark their new words.
 * @param {string[]} versions
 * @param {"del" | "ins"} [firstTag]
 * @returns {Excerpt[]}
 */
export function compareWords(versions, firstTag = "del") {
  // Carriage returns are shown only if they could be the difference.
  const isCrlf = versions.every((text) => !/(?<!\r)\n/.test(text));
  const texts = isCrlf ? versions.map((text) => text.replaceAll("\r\n", "\n")) : versions;
  const start = excerptStart(texts);
  // Comparing more than is shown keeps the cut from looking like a difference.
  const split = texts.map((text) => words(text.slice(start, start + 2 * excerptLimit)));
  const origins = split.map((version) => matchItems(split[0], version));
  const kept = origins.map((matches) => new Set(matches));
  const isReplaced = (/** @type {number} */ index) => index in split[0] && kept.some((set) => !set.has(index));
  return texts.map((text, position) => {
    const content = position ? highlight(split[position], (index) => origins[position][index] < 0, "ins") :
                               highlight(split[0], isReplaced, firstTag);
    const hasMore = text.length > start + excerptLimit;
    return {content: [start > 0 && "…", content, hasMore && "…"], isCut: start > 0 || hasMore};
  });
}

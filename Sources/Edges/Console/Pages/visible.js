// Escapes the characters that are invisible, or that reorder the text around them. Joiners stay, because emoji and some scripts need them.

const HIDDEN = /[\p{Cc}\p{Bidi_Control}\u200b\u2028\u2029\u2060\u206a-\u206f\ufeff]/gu;
const SHORT = { '\n': '\\n', '\r': '\\r', '\t': '\\t' };

const escaped = (character) => SHORT[character] ?? `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;

/** The escapes are JSON's, so one line of JSON keeps its meaning. */
export const visible = (text) => text.replace(HIDDEN, escaped);

/** Like `visible`, but keeps line feeds and tabs. */
export const visibleLines = (text) => text.replace(HIDDEN, (character) => ('\n\t'.includes(character) ? character : escaped(character)));

// Keys and values as one can read them: JSON with its structure, other text as it is, bytes in hexadecimal.

/** `{ kind, text }` of a key or a value, which is null, a text, or bytes that are no text. */
export function readable(text, base64) {
  if (base64) return { kind: 'bytes', text: hex(bytesOf(base64)) };
  if (text === null || text === undefined) return { kind: 'null', text: 'null' };
  const isJSON = /^\s*[{[]/.test(text) && parses(text);
  return isJSON ? { kind: 'JSON', text: indented(text) } : { kind: 'text', text };
}

const bytesOf = (base64) => Uint8Array.from(atob(base64), (letter) => letter.charCodeAt(0));

/** Pairs of a name and a value. Each has its `text`, `base64` if it is not UTF-8, and its full `byteCount` if it is truncated. */
export function headersOf({ headers, headersBase64, headersByteCounts }) {
  const part = (index) => ({
    text: headers[index], base64: headers[index]?.includes('\ufffd') && headersBase64?.[index], byteCount: headersByteCounts?.[index],
  });
  return headers.flatMap((_, index) => (index % 2 === 0 ? [[part(index), part(index + 1)]] : []));
}

/** A binary number is often valid UTF-8, so a header with a zero byte is shown as bytes too. */
export const readableHeader = ({ text, base64 }) => (
  !base64 && text?.includes('\0') ? { kind: 'bytes', text: hex(new TextEncoder().encode(text)) } : readable(text, base64));

/** A name that is not UTF-8 has its bytes escaped, as in `id\xff`. */
export const headerName = ({ text, base64 }) => (
  base64 ? atob(base64).replace(/[\x80-\xff]/g, (byte) => `\\x${byte.charCodeAt(0).toString(16)}`) : text);

function parses(text) {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** JSON with line breaks. Nothing else changes: numbers keep all their digits, and members their order, which parsing would not keep. */
function indented(json) {
  let depth = 0;
  const line = () => `\n${'  '.repeat(depth)}`;
  return json.replace(/"(?:[^"\\]|\\.)*"|[{[]\s*[}\]]|[{}[\],:]|\s+/g, (part) => {
    if (/^\s/.test(part)) return '';
    if (part === ',') return `,${line()}`;
    if (part === ':') return ': ';
    if (part === '{' || part === '[') {
      depth += 1;
      return part + line();
    }
    if (part === '}' || part === ']') {
      depth -= 1;
      return line() + part;
    }
    // Strings, and what is empty.
    return part.startsWith('"') ? part : part.replace(/\s/g, '');
  });
}

/** Sixteen bytes a line: where they are, what they are, and as letters. */
function hex(bytes) {
  const lines = [];
  for (let start = 0; start < bytes.length; start += 16) {
    const line = [...bytes.subarray(start, start + 16)];
    const digits = line.map((byte) => byte.toString(16).padStart(2, '0')).join(' ');
    const letters = line.map((byte) => (byte >= 32 && byte < 127 ? String.fromCharCode(byte) : '.')).join('');
    lines.push(`${start.toString(16).padStart(8, '0')}  ${digits.padEnd(47)}  ${letters}`);
  }
  return lines.join('\n');
}

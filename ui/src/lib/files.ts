// Saves data as a file on the user's computer.

export function saveFile(name: string, data: Blob): void {
  const anchor = document.createElement('a');
  anchor.href = URL.createObjectURL(data);
  anchor.download = name;
  anchor.click();
  setTimeout(() => URL.revokeObjectURL(anchor.href), 60_000);
}

export type CsvValue = string | number | null | undefined;

// A spreadsheet would run text that starts like a formula, so such text gets a leading apostrophe.
function csvField(value: CsvValue): string {
  const text = String(value ?? '');
  const inert = /^'*(\s*[=+\-@＝＋－＠]|[\t\r\n])/.test(text) && !/^-\d+(\.\d+)?$/.test(text) ? `'${text}` : text;
  return /[",;\t\r\n]/.test(inert) ? `"${inert.replaceAll('"', '""')}"` : inert;
}

// Excel reads the file as UTF-8 only if it starts with a byte order mark. base/text/csv_guard.h explains the word joiners.
export function forSpreadsheet(csv: string): string {
  const guard = (quoted: string): string => quoted.replace(/[;\t\r\n][ "]*(?=[=+\-@＝＋－＠])/g, '$&\u2060');
  return `\ufeff${csv.replace(/(?:"[^"]*")+/g, guard)}`;
}

export function saveCsv(name: string, rows: CsvValue[][]): void {
  const lines = rows.map((row) => `${row.map(csvField).join(',')}\r\n`);
  saveFile(name, new Blob([forSpreadsheet(lines.join(''))], { type: 'text/csv' }));
}

// Choices that belong to this browser and not to a link, such as the theme and the visible columns.

export function readPreference(name: string): string | null {
  return localStorage.getItem(`quorate.${name}`);
}

export function writePreference(name: string, value: string | null): void {
  try {
    if (value === null) localStorage.removeItem(`quorate.${name}`);
    else localStorage.setItem(`quorate.${name}`, value);
  } catch {
    // The storage is full, so the choice lasts only as long as this page.
  }
}

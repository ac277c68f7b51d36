// A company has hundreds of tools, so a ranked list starts with its top.
import { ReactNode, useState } from 'react';
import { Button } from '../../design';
import { count } from '../../lib';

// Returns the items to show, and the button for the rest.
export function useFirst<T>(items: T[], most: number): [T[], ReactNode] {
  const [showsAll, setShowsAll] = useState(false);
  return [showsAll ? items : items.slice(0, most), items.length > most && (
    <div className="savings-more">
      <Button small onClick={() => setShowsAll(!showsAll)}>{showsAll ? 'Show fewer' : `Show all ${count(items.length)}`}</Button>
    </div>
  )];
}

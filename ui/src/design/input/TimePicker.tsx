// Chooses the period and the time zone, and sets `since`, `until` and `tz` in the URL.
import calendar from 'icons/calendar3.svg';
import earlier from 'icons/chevron-left.svg';
import later from 'icons/chevron-right.svg';
import wider from 'icons/zoom-out.svg';
import { useEffect, useMemo, useState } from 'react';
import { ageLabel, AGES, BROWSER_ZONE, CALENDAR, chooseZone, dependsOnZone, fromLocalInput, iso, linkHere, Params, Period,
  setParams, shiftPeriod, toLocalInput, widenPeriod } from '../../lib';
import { Button } from '../Button';
import { Empty } from '../feedback';
import { Popover } from '../overlay/Popover';
import { Field, Input, Select } from './fields';
import { Form } from './Form';

type Choose = (since: string, until?: string) => void;

function knownZones(): string[] {
  const intl = Intl as { supportedValuesOf?(key: string): string[] };
  return [...new Set([BROWSER_ZONE, 'UTC', ...intl.supportedValuesOf?.('timeZone') ?? []])];
}

function AbsoluteRange({ period, choose }: { period: Period; choose: Choose }): JSX.Element {
  const [from, setFrom] = useState(toLocalInput(period.from));
  const [to, setTo] = useState(toLocalInput(period.to));
  const submit = async (): Promise<void> => {
    const [since, until] = [fromLocalInput(from), fromLocalInput(to)];
    if (!(since < until)) throw new Error('The start must be before the end.');
    choose(iso(since), iso(until));
  };
  return (
    <Form button="Apply range" onSubmit={submit}>
      <Field label="From"><Input type="datetime-local" required value={from} onChange={setFrom} /></Field>
      <Field label="To"><Input type="datetime-local" required value={to} onChange={setTo} /></Field>
    </Form>
  );
}

function Choices({ period, close }: { period: Period; close(): void }): JSX.Element {
  const zones = useMemo(knownZones, []);
  const choose: Choose = (since, until) => {
    close();
    setParams({ since, until }, { push: true });
  };
  const preset = (since: string, label: string): JSX.Element => (
    <button key={since} type="button" className="menu-item" aria-current={label === period.label}
      onClick={() => choose(since)}>
      {label}
    </button>
  );
  return (
    <div className="time-picker">
      <div>{AGES.map((age) => preset(age, ageLabel(age)))}</div>
      <div>{[...CALENDAR].map(([name, { label }]) => preset(name, label))}</div>
      <div className="stack">
        <Field label="Time zone"><Select options={zones} value={period.zone} onChange={chooseZone} /></Field>
        <AbsoluteRange key={period.zone} period={period} choose={choose} />
      </div>
    </div>
  );
}

function Move({ label, icon, to }: { label: string; icon: string; to?: Params }): JSX.Element {
  return (
    <Button className="period-move" variant="ghost" icon={icon} label={label} disabled={!to}
      onClick={() => setParams({ ...to, page: '' }, { push: true })} />
  );
}

// Takes the place of a screen's figures while `period.isInvalid`.
export function InvalidPeriod(): JSX.Element {
  return (
    <Empty icon={calendar} title="This link has an invalid period"
      action={<Button href={linkHere({ since: '', until: '' })}>Use the default period</Button>}>
      A period starts in the past and before its end, at a date such as 2026-03-01 or an age such as 7d.
      It can also be a name, such as last-quarter, 2026-Q4 or 2026-11.
    </Empty>
  );
}

export function TimePicker({ period }: { period: Period }): JSX.Element {
  // "Yesterday" is other hours elsewhere, so the link names the zone.
  const lacksZone = dependsOnZone(period) && !period.params.tz;
  useEffect(() => { if (lacksZone) setParams({ tz: period.zone }); }, [lacksZone, period.zone]);
  const city = period.zone.replace(/.*\//, '').replaceAll('_', ' ');
  const children = (
    <>
      <span className="visually-hidden">Period:</span> <span className="truncate">{period.label}</span>{' '}
      <span className="muted small" title={period.zone}>{city}</span>
    </>
  );
  return (
    <div className="period-controls">
      <Move label="Earlier" icon={earlier} to={shiftPeriod(period, -1)} />
      <Move label="Later" icon={later} to={shiftPeriod(period, 1)} />
      <Move label="Zoom out" icon={wider} to={widenPeriod(period)} />
      <Popover label="Period" button={{ icon: calendar, children }}>
        {(close) => <Choices period={period} close={close} />}
      </Popover>
    </div>
  );
}

// Forecasts for the `preview` of a short dialog. Their height is fixed, so that no button moves when a result arrives.
import { apiPath, call, mayChange, Resource, useRemote } from '../../api';
import { FormDialogSpec, useSettled } from '../../design';
import { Forecast, hasForecast } from './Forecast';

type Values = Record<string, string>;
type ChangeOf = (values: Values) => Promise<object>;
type Preview = FormDialogSpec['preview'];

const TYPING_MS = 500;

function FormForecast({ values, changeOf }: { values?: Values; changeOf: ChangeOf }): JSX.Element {
  const typed = values ? JSON.stringify(values) : null;
  const isSettled = useSettled(typed, TYPING_MS) === typed;
  const { data, error } = useRemote(isSettled ? typed : null,
    async () => ({ data: JSON.stringify(await changeOf(values ?? {})) }), { every: 0 });
  const idle = values ? error?.message : 'Enter a new value to see what it would have done to recent requests.';
  return <div className="forecast-slot"><Forecast change={data} idle={idle} /></div>;
}

export const formForecast = (changeOf: ChangeOf): Preview =>
  (values) => <FormForecast values={values} changeOf={changeOf} />;

// For a dialog without fields, whose change has to be looked up. `id` tells such changes apart.
export const fixedForecast = (id: string, changeOf: ChangeOf): Preview =>
  () => <FormForecast values={{ id }} changeOf={changeOf} />;

export function deletionForecast(kind: string, name: string): Preview {
  const change = JSON.stringify({ resources: [], delete: [{ kind, name }] });
  // A team can be deleted only after its keys, so it has no requests left.
  return () => hasForecast(kind, kind !== 'team') && <div className="forecast-slot"><Forecast change={change} /></div>;
}

// Replays the period as if the form's `limit` had applied to the budget throughout.
export function limitForecast(name: string): Preview {
  const changeOf: ChangeOf = async ({ limit }) => {
    const { spec } = await call<Resource<object>>('GET', apiPath(['budgets', name]));
    return { resources: [{ kind: 'budget', name, spec: { ...spec, limit } }] };
  };
  return (values) => mayChange()
    && <FormForecast values={values?.limit ? { limit: values.limit } : undefined} changeOf={changeOf} />;
}

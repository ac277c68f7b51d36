export { deletionForecast, fixedForecast, formForecast, limitForecast } from './dialogs';
export { Forecast, hasForecast } from './Forecast';

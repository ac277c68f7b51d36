/* How fast a budget is being spent, and where that leads. It is computed from the replicated state,
 * so every node reports the same. */
#ifndef RAFT_STATE_FORECAST_LEDGER_FORECAST_H_
#define RAFT_STATE_FORECAST_LEDGER_FORECAST_H_

#include "raft/state/forecast/forecast.h"
#include "raft/state/fsm.h"

struct forecast ledger_forecast(const struct fsm *f, const struct account_view *v);

#endif /* RAFT_STATE_FORECAST_LEDGER_FORECAST_H_ */

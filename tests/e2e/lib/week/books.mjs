// The company's own accounts, from the vendors' record of calls. Nothing here comes from the gateway.
//
// A measure is a function that returns what a call counts: `billed`, or what a gateway may count for it.
const LEAST_USD = 0.06; // The worst case of a greeting with 256 output tokens, at the dearest model.
const SETTLE_MS = 2000; // A node may return a reservation after it has responded.

export const billed = (call) => call.usd;

export class Books {
  constructor(company, requests) { Object.assign(this, { company, requests, vendors: company.vendors }); }

  // Whether the call's usage may never have reached the cluster.
  mayBeLost({ id, isLost }) {
    const request = this.requests[id];
    return isLost || request.hasGivenUp || request.wasNearCrash;
  }

  // A lost call may have cost its worst case. So may one that a killed node had reserved for, and the vendors never saw.
  worst = Object.assign((call) => (this.mayBeLost(call) ? call.most : call.usd), { isUnbounded: (request) => request.wasUnansweredInCrash });

  // The measure at the end of @request, when the calls of other open requests held their worst cases.
  #worstAt({ sent, ended }) {
    return Object.assign((call) => {
      const other = this.requests[call.id];
      return other.began > ended ? 0 : (other.ended ?? Infinity) > sent - SETTLE_MS ? call.most : this.worst(call);
    }, { isUnbounded: this.worst.isUnbounded, at: sent });
  }

  spent(budget, day, measure) {
    const windowOf = (d) => this.company.dateOf(d).slice(0, budget.every === 'day' ? 10 : 7);
    const days = new Set([...Array(day + 1).keys()].filter((d) => windowOf(d) === windowOf(day)));
    const names = new Set(this.company.people.filter(budget.covers).map((p) => p.name));
    if (this.requests.some((r) => measure.isUnbounded?.(r) && days.has(r.day) && names.has(r.person.name))) return Infinity;
    return this.vendors.calls().reduce((usd, call) => usd + (days.has(call.day) && names.has(call.person) ? measure(call) : 0), 0);
  }

  // Returns what is left without a pool, which is negative after borrowing.
  #own(budget, day, measure) {
    const carry = budget.rollover && day > 0 ? Math.min(budget.rollover, Math.max(0, this.#own(budget, day - 1, measure))) : 0;
    const more = budget.more.filter((m) => m.day <= day && day <= m.lastDay && !(m.known > measure.at)).reduce((usd, m) => usd + m.usd, 0);
    return budget.limit + carry + more - this.spent(budget, day, measure);
  }

  // Returns what @budget may still spend on @day, which is negative if it has been exceeded.
  left(budget, day, measure) {
    const { borrow } = budget, own = this.#own(budget, day, measure);
    if (!borrow) return own;
    const lent = this.company.budgets.filter((b) => b.borrow && b !== budget)
      .reduce((usd, b) => usd + Math.min(borrow.max, Math.max(0, -this.#own(b, day, measure))), 0);
    return own + Math.min(borrow.max, Math.max(0, borrow.pool - lent));
  }

  isEmpty(budget, day) { return this.left(budget, day, this.worst) < LEAST_USD; }
  wasEmptyFor(budget, request) { return this.left(budget, request.day, this.#worstAt(request)) < LEAST_USD; }
}

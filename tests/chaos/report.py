"""What was injected and what came of it: a line a round, a table at the end, and JSON."""
import json
import statistics

COLUMNS = ("fault", "times", "good", "bad", "acked", "unknown", "lost", "gap ms: median", "worst",
           "recovery s: median", "worst", "what the node did")


class Report:
    def __init__(self):
        self.rounds = []
        self.skipped = {}

    def add(self, entry):
        self.rounds.append(entry)
        told = "ok  " if not entry["problems"] else "FAIL"
        print(f"{told} {entry['round']:4d} {entry['fault']:22s} {entry['result'] or '':10s} "
              f"{entry['acked']:5d} acked {entry['unknown']:4d} unknown  gap {entry['gap_ms']:6.0f} ms  "
              f"recovery {entry['recovery_s']:5.1f} s  {'; '.join(entry['notes'])}", flush=True)
        for p in entry["problems"]:
            print(f"          {p[:500]}", flush=True)

    def skip(self, fault, why):
        self.skipped[fault] = why
        print(f"SKIP      {fault}: {why}", flush=True)

    @property
    def failed(self):
        return sum(bool(r["problems"]) for r in self.rounds)

    def rows(self):
        for fault in dict.fromkeys(r["fault"] for r in self.rounds):
            many = [r for r in self.rounds if r["fault"] == fault]
            gaps, recoveries = [r["gap_ms"] for r in many], [r["recovery_s"] for r in many]
            results = [r["result"] for r in many if r["result"]]
            did = ", ".join(f"{results.count(w)} {w}" for w in dict.fromkeys(results))
            bad = sum(bool(r["problems"]) for r in many)
            yield (fault, len(many), len(many) - bad, bad, sum(r["acked"] for r in many),
                   sum(r["unknown"] for r in many), sum(r["lost"] for r in many), round(statistics.median(gaps)),
                   round(max(gaps)), round(statistics.median(recoveries), 1), round(max(recoveries), 1), did)

    def table(self):
        rows = [COLUMNS, *[tuple(map(str, r)) for r in self.rows()]]
        widths = [max(len(r[i]) for r in rows) for i in range(len(COLUMNS))]
        lines = [" | ".join(v.ljust(w) if i in (0, len(widths) - 1) else v.rjust(w)
                            for i, (v, w) in enumerate(zip(r, widths))).rstrip() for r in rows]
        lines.insert(1, "-+-".join("-" * w for w in widths))
        lines += [f"{fault}: skipped, {why}" for fault, why in self.skipped.items()]
        return "\n".join(lines)

    def write(self, path):
        rows = [dict(zip(("fault", "times", "good", "bad", "acked", "unknown", "lost", "gap_ms_median", "gap_ms_worst",
                          "recovery_s_median", "recovery_s_worst", "did"), r)) for r in self.rows()]
        with open(path, "w", encoding="utf-8") as f:
            json.dump({"faults": rows, "skipped": self.skipped, "rounds": self.rounds}, f, indent=1)

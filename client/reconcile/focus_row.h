/* The meaning of one row of a FOCUS file, as AWS, Azure and Google fill it. Does no I/O. */
#ifndef CLIENT_RECONCILE_FOCUS_ROW_H_
#define CLIENT_RECONCILE_FOCUS_ROW_H_

#include "client/reconcile/billed.h"
#include "client/reconcile/csv_stream.h"

/* The first FOCUS_ROW_REQUIRED must exist. Those with "x_" are a cloud's own. */
#define FOCUS_ROW_COLUMNS(X)                      \
    X(COST, "BilledCost")                         \
    X(CURRENCY, "BillingCurrency")                \
    X(PERIOD_START, "BillingPeriodStart")         \
    X(PERIOD_END, "BillingPeriodEnd")             \
    X(START, "ChargePeriodStart")                 \
    X(SERVICE, "ServiceName")                     \
    X(PROVIDER, "ProviderName")                   \
    X(SERVICE_CODE, "x_ServiceCode")              \
    X(METER_CATEGORY, "x_SkuMeterCategory")       \
    X(METER_SUBCATEGORY, "x_SkuMeterSubcategory") \
    X(METER_NAME, "x_SkuMeterName")               \
    X(USAGE_TYPE, "x_UsageType")                  \
    X(METER, "SkuMeter")                          \
    X(DESCRIPTION, "ChargeDescription")           \
    X(ACCOUNT, "SubAccountId")                    \
    X(ACCOUNT_NAME, "SubAccountName")             \
    X(PROJECT, "x_ProjectId")                     \
    X(RESOURCE_GROUP, "x_ResourceGroupName")      \
    X(RESOURCE, "ResourceName")                   \
    X(END, "ChargePeriodEnd")                     \
    X(CATEGORY, "ChargeCategory")                 \
    X(CLASS, "ChargeClass")                       \
    X(QUANTITY, "ConsumedQuantity")               \
    X(UNIT, "ConsumedUnit")                       \
    X(EFFECTIVE, "EffectiveCost")                 \
    X(COST_USD, "x_BilledCostInUsd")              \
    X(EFFECTIVE_USD, "x_EffectiveCostInUsd")      \
    X(PRICE_DETAILS, "SkuPriceDetails")           \
    X(MODEL, "x_Model")
#define FOCUS_ROW_REQUIRED 6

enum focus_row_column {
#define X(id, name) FOCUS_ROW_##id,
    FOCUS_ROW_COLUMNS(X)
#undef X
        FOCUS_ROW_N_
};

extern const char *const focus_row_names[FOCUS_ROW_N_];

struct focus_row_times {
    int64_t period_start_ms, period_end_ms;
    int64_t start_ms, end_ms; /* Of the charge. */
};

/* Returns a cell, or "" if it is null. */
struct slice focus_row_cell(const struct csv_stream_row *row, enum focus_row_column column);
/* Sets @err to the column's name and value, followed by @fault, and returns Q_EPROTO. */
int focus_row_refuse(const struct csv_stream_row *row, enum focus_row_column column,
                     const char *fault, struct errmsg *err);
int focus_row_times(const struct csv_stream_row *row, struct focus_row_times *ret,
                    struct errmsg *err);
/* Whether the row belongs to one of the @services or @projects of struct focus_bill_options. */
bool focus_row_has_service(const struct csv_stream_row *row, struct slice services);
bool focus_row_has_project(const struct csv_stream_row *row, struct slice projects);
/* Sets the model, tier, kind and category of @ret, with texts in the row or in @arena. Returns
 * the number of tokens in one unit of the row's quantity, or 0 if that is not known. */
uint32_t focus_row_describe(const struct csv_stream_row *row, struct arena *arena,
                            struct billed_item *ret);

#endif /* CLIENT_RECONCILE_FOCUS_ROW_H_ */

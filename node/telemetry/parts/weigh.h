/* Estimates the tokens of a piece of a prompt from a sample of its bytes. Only the ratio between
 * pieces matters, because the provider reports their sum. Pure. */
#ifndef NODE_TELEMETRY_PARTS_WEIGH_H_
#define NODE_TELEMETRY_PARTS_WEIGH_H_

#include "base/body/body.h"

/* @v is a string, or JSON that the model reads as such. */
uint32_t weigh_text(struct body v);
/* @data is base64, a URL, or absent. */
uint32_t weigh_image(struct body data);

#endif /* NODE_TELEMETRY_PARTS_WEIGH_H_ */

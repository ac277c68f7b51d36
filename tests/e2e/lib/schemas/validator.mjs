// A validator of JSON Schema for OpenAPI descriptions, which have keywords and formats of their own.
import Ajv from 'ajv';
import addFormats from 'ajv-formats';

export const validator = (options) => addFormats(new Ajv({ strict: false, validateSchema: false, inlineRefs: false, logger: false, ...options }));

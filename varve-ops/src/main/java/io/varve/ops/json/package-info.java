// SPDX-License-Identifier: Apache-2.0

/// Maps requests and results to JSON and to the parts of an HTTP request.
package io.varve.ops.json;

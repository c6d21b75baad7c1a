// SPDX-License-Identifier: Apache-2.0

/// Finds the handler of a request, authorizes the caller, runs the handler and audits the outcome.
package io.varve.ops.dispatch;

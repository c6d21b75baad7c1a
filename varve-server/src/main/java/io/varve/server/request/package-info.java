// SPDX-License-Identifier: Apache-2.0

/// Requests that outlive one HTTP exchange: asynchronous ones, those with an idempotency key, and
/// those whose progress is streamed.
package io.varve.server.request;

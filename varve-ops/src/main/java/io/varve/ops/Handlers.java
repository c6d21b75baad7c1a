// SPDX-License-Identifier: Apache-2.0
package io.varve.ops;

import io.varve.api.Operation;

/// Where a feature registers its handlers.
public interface Handlers {
  <Q extends Record, R> void add(Operation<Q, R> operation, Handler<Q, R> handler);
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.ops;

import java.io.IOException;

/// Implements one operation. The dispatcher turns what it throws into a problem.
@FunctionalInterface
public interface Handler<Q extends Record, R> {
  R handle(Q request, OperationContext context) throws IOException;
}

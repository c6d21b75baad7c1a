// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.dispatch;

import io.varve.api.Observer;
import io.varve.ops.OperationContext;
import io.varve.ops.audit.AuditLog;
import io.varve.ops.auth.Caller;

/// Creates the context of a request, for a test that calls a handler's parts directly.
public final class Contexts {
  private Contexts() {}

  public static OperationContext of(Dispatcher.Environment host, Caller caller, Observer observer) {
    return new RequestContext(host, new AuditLog(host.home()), caller, observer);
  }
}

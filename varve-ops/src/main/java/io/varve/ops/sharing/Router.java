// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.sharing;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.api.ApiException;
import io.varve.api.Client;
import io.varve.api.Observer;
import io.varve.api.Operation;
import io.varve.api.Placement;
import io.varve.api.Problem;
import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.shared.DiskOwner;
import io.varve.engine.view.Internals;
import io.varve.ops.Handler;
import io.varve.ops.OperationContext;
import io.varve.ops.cluster.Cluster;
import io.varve.ops.cluster.ClusterView;
import io.varve.ops.cluster.Member;
import io.varve.ops.json.RecordFields;
import io.varve.ops.json.RequestNames;
import java.io.IOException;
import java.util.Optional;
import java.util.UUID;

/// Runs one request where its [Placement] requires: refuses changes to shared pools without a
/// quorum, and forwards requests to the owner of their disks.
///
/// Routing only finds the host. Safety comes from the engine, which checks the owner again under
/// the family's lock.
public final class Router {

  private static final String WRONG_OWNER = "wrong-owner";

  private final Cluster cluster;
  private final OperationContext context;
  private final String requestId;

  public Router(Cluster cluster, OperationContext context, String requestId) {
    this.cluster = cluster;
    this.context = context;
    this.requestId = requestId;
  }

  /// Lets an engine reach the other hosts, and check the quorum for work that is not a request.
  public static void connect(Varve varve, Cluster cluster) {
    Internals.of(varve).owners().connect(new PeerCalls(cluster));
  }

  /// Runs the request here with `own`, or on the owner.
  public <Q extends Record, R> R run(Operation<Q, R> operation, Q request, Handler<Q, R> own)
      throws IOException {
    Handler<Q, R> handler = (_, _) -> ClusterSettings.change(operation, request, own, context);
    if (placement(operation, request) == Placement.LOCAL) {
      return handler.handle(request, context);
    }
    try {
      return route(operation, request, handler, requestId);
    } catch (ApiException e) {
      if (!e.is(WRONG_OWNER) || context.caller().origin() != null) {
        throw e;
      }
      // That host has done nothing, and keeps its refusal under the first id.
      String second = UUID.nameUUIDFromBytes(requestId.getBytes(UTF_8)).toString();
      return route(operation, request, handler, second);
    }
  }

  private static Placement placement(Operation<?, ?> operation, Record request) {
    Placement placement =
        request instanceof Placement.Conditional conditional
            ? conditional.placement(operation.placement())
            : operation.placement();
    if (Boolean.TRUE.equals(RecordFields.value(request, "dryRun"))) {
      placement = placement.readOnly();
    }
    return placement == Placement.VM_HOST
            && !(RecordFields.value(request, "vm") instanceof String)
            && RecordFields.value(request, "vms") == null
        ? Placement.LOCAL
        : placement;
  }

  private <Q extends Record, R> R route(
      Operation<Q, R> operation, Q request, Handler<Q, R> handler, String id) throws IOException {
    Placement placement = placement(operation, request);
    RequestScope scope =
        RequestScope.of(context.varve(), placement, RequestNames.withoutIds(request));
    DiskOwner owner =
        scope.owner().filter(each -> !each.host().id().equals(cluster.hostId())).orElse(null);
    boolean forwarded = context.caller().origin() != null;

    // The owner checks the quorum itself, so a recent view is enough to find it alive.
    if (owner != null && !forwarded && !operation.isStream()) {
      Optional<Member> host = cluster.recentView().find(owner.host().id()).filter(Member::alive);
      if (host.isPresent()) {
        return forward(operation, request, owner, host.get(), id);
      }
    }
    if (placement.needsQuorum() && !scope.pools().isEmpty()) {
      ClusterView view = cluster.view().requireQuorum();
      scope.pools().forEach(pool -> PoolDirectory.recordMembers(context.varve(), pool.id(), view));
      if (owner != null) {
        if (forwarded && owner.isExclusive()) {
          throw wrongOwner(owner);
        }
        Optional<Member> host = forwarded ? Optional.empty() : OwnerHosts.reachable(view, owner);
        if (host.isPresent()) {
          return forward(operation, request, owner, host.get(), id);
        }
      }
    }
    R result = handler.handle(request, context);
    if (operation.registersVm() && placement.needsQuorum()) {
      recordVms();
    }
    return result;
  }

  /// The server would notice a new VM within seconds, but the next command may come sooner.
  private void recordVms() {
    try {
      context.internals().owners().recordVms();
    } catch (VarveException e) {
      context.warn("other hosts do not know yet where this host's VMs run: " + e.reason());
    }
  }

  static ApiException wrongOwner(DiskOwner owner) {
    return new ApiException(
        Problem.of(
            409,
            WRONG_OWNER,
            "disk '%s' has just moved to host '%s'".formatted(owner.address(), owner.host().name()),
            "Try again."));
  }

  private <Q extends Record, R> R forward(
      Operation<Q, R> operation, Q request, DiskOwner owner, Member host, String id) {
    Client client = cluster.peer(host, context.caller(), id);
    Observer relay = observer(context);
    ApiException lost;
    try {
      return client.call(operation, request, relay).result();
    } catch (ApiException e) {
      if (!e.is("no-response")) {
        throw e.is("host-unreachable") ? OwnerHosts.unreachable(owner, e) : e;
      }
      lost = e;
    }
    // Only to the same host, which knows the id and does not run the request twice.
    try {
      if (cluster.view().find(host.id()).filter(Member::alive).isEmpty()) {
        throw lost;
      }
      return client.call(operation, request, relay).result();
    } catch (ApiException e) {
      throw e.is("host-unreachable") ? lost : e;
    }
  }

  /// Passes another host's progress and warnings to the caller.
  static Observer observer(OperationContext context) {
    return new Observer() {
      @Override
      public void progress(String phase, long doneBytes, long totalBytes) {
        context.progress(phase, doneBytes, totalBytes);
      }

      @Override
      public void warning(String message) {
        context.warn(message);
      }
    };
  }
}

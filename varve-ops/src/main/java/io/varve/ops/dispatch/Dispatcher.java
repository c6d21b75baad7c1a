// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.dispatch;

import io.varve.api.ApiException;
import io.varve.api.Client;
import io.varve.api.Observer;
import io.varve.api.Operation;
import io.varve.api.Problem;
import io.varve.api.Response;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.engine.CancelledException;
import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.ops.Handler;
import io.varve.ops.Handlers;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.audit.AuditLog;
import io.varve.ops.auth.Authorization;
import io.varve.ops.auth.Caller;
import io.varve.ops.cluster.Cluster;
import io.varve.ops.cluster.Membership;
import io.varve.ops.health.DeferredWork;
import io.varve.ops.json.RequestNames;
import io.varve.ops.protection.HostRuleRun;
import io.varve.ops.sharing.Router;
import io.varve.ops.vm.DomainRefusals;
import java.io.IOException;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CancellationException;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;

/// Runs requests: the one path from the command line and from HTTP to a handler. Thread-safe.
public final class Dispatcher {
  /// What handlers run in.
  ///
  /// @param engine returns the same engine, or a view of it, on each call; the dispatcher does not
  ///   close it
  /// @param variables the environment variables of the process
  public record Environment(
      Supplier<Varve> engine,
      Path home,
      InstantSource clock,
      Map<String, String> variables,
      Membership membership) {
    /// For a single host.
    public Environment(
        Supplier<Varve> engine, Path home, InstantSource clock, Map<String, String> variables) {
      this(engine, home, clock, variables, Membership.NONE);
    }
  }

  private final Environment environment;
  private final AuditLog audit;
  private final TokenLimits limits;
  private final HandlerTable table = new HandlerTable();

  public Dispatcher(Environment environment) {
    this.environment = environment;
    this.audit = new AuditLog(environment.home());
    this.limits = new TokenLimits(environment.clock());
  }

  /// Takes the handlers that only a server has.
  public Handlers handlers() {
    return table;
  }

  /// All operations that have a handler here.
  public List<Operation<?, ?>> operations() {
    return table.operations();
  }

  public Membership membership() {
    return environment.membership();
  }

  public InstantSource clock() {
    return environment.clock();
  }

  public TokenLimits limits() {
    return limits;
  }

  public AuditLog audit() {
    return audit;
  }

  /// A client that makes all its requests as `caller`.
  public Client client(Caller caller) {
    return client(caller, () -> false);
  }

  /// @param ownsJobs true after a request whose jobs the caller runs itself, or has interrupted
  public Client client(Caller caller, BooleanSupplier ownsJobs) {
    return new Client() {
      @Override
      public <Q extends Record, R> Response<R> call(
          Operation<Q, R> operation, Q request, Observer observer) {
        return dispatch(
            operation, request, caller, UUID.randomUUID().toString(), observer, ownsJobs);
      }
    };
  }

  /// A context for background work that is not a request.
  public OperationContext context(Caller caller, Observer observer) {
    return new RequestContext(environment, audit, caller, observer);
  }

  /// Refuses now what [#dispatch] would refuse, before a request is accepted for later.
  ///
  /// @throws ApiException if it is refused, which is audited
  public <Q extends Record> void authorize(Operation<Q, ?> operation, Q request, Caller caller) {
    limits.admit(caller, operation);
    try {
      Authorization.check(caller, operation, request);
      RequestValidation.check(operation, request);
    } catch (ApiException | VarveException e) {
      Problem problem = Problems.of(e);
      RequestContext context = new RequestContext(environment, audit, caller, Observer.NONE);
      new RequestAudit(operation, request, UUID.randomUUID().toString(), context, limits)
          .failed(problem);
      throw new ApiException(problem, e);
    }
  }

  /// Authorizes, validates and runs a request, and audits its start and its outcome.
  ///
  /// @param requestId connects the audit records of the request
  /// @throws ApiException if it is refused or fails
  public <Q extends Record, R> Response<R> dispatch(
      Operation<Q, R> operation, Q request, Caller caller, String requestId, Observer observer) {
    return dispatch(operation, request, caller, requestId, observer, () -> false);
  }

  private <Q extends Record, R> Response<R> dispatch(
      Operation<Q, R> operation,
      Q request,
      Caller caller,
      String requestId,
      Observer observer,
      BooleanSupplier ownsJobs) {
    RequestContext context = new RequestContext(environment, audit, caller, observer);
    DeferredWork left =
        new DeferredWork(context, RequestNames.withoutIds(request), HostRuleRun::hasRules);
    if (operation.audited()
        && !operation.method().equals("GET")
        && !operation.equals(ScheduleOperations.UPKEEP)) {
      context.onOpen(left::begin);
    }
    RequestAudit trail = new RequestAudit(operation, request, requestId, context, limits);
    limits.admit(caller, operation);
    try {
      Authorization.check(caller, operation, request);
      RequestValidation.check(operation, request);
      RequestValidation.warnings(operation, request).forEach(context::warn);
      Handler<Q, R> handler = table.find(operation);
      if (handler == null) {
        throw new ApiException(
            Problem.of(
                422, "no-server", operation.id() + " needs a server", "Start one: varve serve"));
      }
      trail.started();
      Handler<Q, R> checking =
          (_, _) -> {
            new VmNameGuard(operation, request, context).run();
            return handler.handle(RequestIds.checked(request, context), context);
          };
      Cluster cluster = context.cluster().orElse(null);
      R result =
          limits.run(
              caller,
              operation,
              () ->
                  cluster == null
                      ? checking.handle(request, context)
                      : new Router(cluster, context, requestId).run(operation, request, checking));
      trail.returned(new Response<>(result, context.warnings()));
      left.end(!ownsJobs.getAsBoolean());
      return new Response<>(result, context.warnings());
    } catch (IOException | RuntimeException | OutOfMemoryError e) {
      ApiException failure =
          DomainRefusals.explain(
              e instanceof ApiException own ? own : new ApiException(Problems.of(e), e),
              RequestNames.withoutIds(request),
              context);
      trail.failed(failure.problem());
      left.end(
          !ownsJobs.getAsBoolean()
              && !(e instanceof CancelledException || e instanceof CancellationException));
      throw failure;
    } finally { // An error of the JVM leaves the run as interrupted.
      context.run().release();
    }
  }
}

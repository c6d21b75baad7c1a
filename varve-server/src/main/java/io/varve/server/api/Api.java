// SPDX-License-Identifier: Apache-2.0
package io.varve.server.api;

import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.ops.dispatch.Dispatcher;
import io.varve.server.Commands;
import io.varve.server.RunningVerbs;
import io.varve.server.client.JsonText;
import io.varve.server.disk.DiskService;
import io.varve.server.http.HttpExchange;
import io.varve.server.http.HttpHandler;
import java.io.IOException;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/// Finds what answers a request.
public final class Api implements HttpHandler {
  static final String V1 = "/api/v1";

  private final TypedRoutes typed;
  private final Contract contract;
  private final Commands commands;
  private final Operations operations;
  private final Metrics metrics;

  public Api(
      Varve varve, DiskService disks, Commands commands, RunningVerbs verbs, Dispatcher dispatcher)
      throws IOException {
    this.typed = new TypedRoutes(dispatcher);
    this.contract = Contract.read();
    this.commands = commands;
    this.operations = new Operations(commands, verbs);
    this.metrics = new Metrics(varve, disks);
  }

  @Override
  public void handle(HttpExchange exchange) throws IOException {
    Reply reply = answer(() -> read(exchange));
    reply.headers().forEach(exchange::setHeader);
    exchange.send(
        reply.status(),
        reply.type() + "; charset=UTF-8",
        reply.body().getBytes(StandardCharsets.UTF_8));
  }

  @Override
  public byte[] problem(int status, String detail) {
    return Reply.problem(status, "usage", detail, "").body().getBytes(StandardCharsets.UTF_8);
  }

  private static Request read(HttpExchange exchange) throws IOException {
    Map<String, String> query = new HashMap<>();
    exchange.query().forEach((name, values) -> query.put(name, values.getFirst()));
    return new Request(
        exchange.method(),
        URI.create(exchange.path()).getPath(),
        query,
        new String(exchange.body(), StandardCharsets.UTF_8),
        exchange.hasHeaderValue("Prefer", "respond-async"));
  }

  private interface Reader {
    Request read() throws IOException;
  }

  private Reply answer(Reader request) {
    try {
      return route(request.read());
    } catch (VarveException e) {
      return Reply.problem(e);
    } catch (IllegalArgumentException | JsonText.WrongJsonException e) {
      return Reply.problem(400, "usage", String.valueOf(e.getMessage()), "");
    } catch (IOException | RuntimeException e) {
      return Reply.problem(500, "internal", String.valueOf(e), "");
    }
  }

  private Reply route(Request request) throws IOException {
    String path = request.path();
    if (path.equals("/metrics")) {
      return request.method().equals("GET")
          ? Reply.text(Metrics.TYPE, metrics.text())
          : Reply.wrongMethod(request, List.of("GET"));
    }
    String within = path.startsWith(V1 + "/") ? path.substring(V1.length()) : "";
    Reply reply =
        request.async() && !within.matches("/(exports|open-disks).*")
            ? null
            : typed.answer(request, within);
    if (reply != null) {
      return reply;
    }
    Contract.Found found = contract.find(request.method(), within);
    if (found == null) {
      List<String> allowed = contract.methods(within);
      if (!allowed.isEmpty()) {
        return Reply.wrongMethod(request, allowed);
      }
      return Reply.problem(
          404,
          "not-found",
          "no such resource: " + request.method() + " " + path,
          "List the resources: GET " + V1 + "/openapi.");
    }
    if (found.route().command() == null) {
      return own(found, request);
    }
    List<String> words = Contract.words(found, request.query(), request.body());
    return request.async()
        ? operations.start(words)
        : Replies.of(commands.run(words), found.route().status());
  }

  /// What the server itself answers.
  private Reply own(Contract.Found found, Request request) throws IOException {
    Map<String, String> values = found.values();
    return switch (found.route().id()) {
      case "showContract" -> Reply.text("application/json", contract.text());
      case "listOperations" -> operations.list();
      case "showOperation" -> operations.show(String.valueOf(values.get("operation")));
      case "cancelOperation" -> operations.cancel(String.valueOf(values.get("operation")));
      default -> throw new IllegalStateException("nothing answers " + found.route().id());
    };
  }
}

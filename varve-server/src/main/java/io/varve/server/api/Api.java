// SPDX-License-Identifier: Apache-2.0
package io.varve.server.api;

import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.ops.dispatch.Dispatcher;
import io.varve.server.Commands;
import io.varve.server.RunningVerbs;
import io.varve.server.client.JsonText;
import io.varve.server.client.ServerCall;
import io.varve.server.disk.DiskOrders;
import io.varve.server.disk.ExportPlaces;
import io.varve.server.disk.GuestReverts;
import io.varve.server.disk.ServedDisks;
import io.varve.server.http.HttpExchange;
import io.varve.server.http.HttpHandler;
import java.io.IOException;
import java.net.URI;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/// Finds what answers a request.
public final class Api implements HttpHandler {
  static final String V1 = "/api/v1";

  private final Path socket;
  private final TypedRoutes typed;
  private final Contract contract;
  private final Commands commands;
  private final Operations operations;
  private final OpenDisks open;
  private final OwnOrders own;
  private final ServedExports exports;
  private final Metrics metrics;

  /// @param socket where it is reached
  public Api(
      Path socket,
      Varve varve,
      ServedDisks disks,
      DiskOrders orders,
      GuestReverts reverts,
      ExportPlaces places,
      Commands commands,
      RunningVerbs verbs,
      Dispatcher dispatcher)
      throws IOException {
    this.socket = socket;
    this.typed = new TypedRoutes(dispatcher);
    this.contract = Contract.read();
    this.commands = commands;
    this.operations = new Operations(commands, verbs);
    this.open = new OpenDisks(orders, reverts);
    this.own = new OwnOrders(orders, reverts);
    this.exports = new ServedExports(places);
    this.metrics = new Metrics(varve, disks, orders);
  }

  @Override
  public void handle(HttpExchange exchange) throws IOException {
    ServerCall.workFor(socket, this::answer, own);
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

  private static Request request(String method, String path, String body, boolean async) {
    URI uri = URI.create(path);
    Map<String, String> query = new HashMap<>();
    if (uri.getRawQuery() != null) {
      for (String each : uri.getRawQuery().split("&", -1)) {
        int equals = each.indexOf('=');
        query.putIfAbsent(
            decode(equals < 0 ? each : each.substring(0, equals)),
            equals < 0 ? "" : decode(each.substring(equals + 1)));
      }
    }
    return new Request(method, uri.getPath(), query, body, async);
  }

  private static String decode(String text) {
    return URLDecoder.decode(text, StandardCharsets.UTF_8);
  }

  /// Answers a verb of this server.
  private ServerCall.Answer answer(String method, String path, @Nullable String body) {
    Reply reply = answer(() -> request(method, path, body == null ? "" : body, false));
    return new ServerCall.Answer(reply.status(), reply.body());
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
    Reply reply = request.async() ? null : typed.answer(request, within);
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
      case "listExports" -> exports.list();
      case "attachDisk" -> exports.attach(request.body());
      case "detachDisk" ->
          exports.detach(values.get("pool") + "/" + values.get("disk"), isForced(request));
      case "detachWord" -> exports.detach(String.valueOf(values.get("word")), isForced(request));
      case "listOpenDisks" -> open.list();
      case "orderOpenDisks" -> open.order(String.valueOf(values.get("order")), request.body());
      case "listOperations" -> operations.list();
      case "showOperation" -> operations.show(String.valueOf(values.get("operation")));
      case "cancelOperation" -> operations.cancel(String.valueOf(values.get("operation")));
      default -> throw new IllegalStateException("nothing answers " + found.route().id());
    };
  }

  private static boolean isForced(Request request) {
    return "true".equals(request.query().get("force"));
  }
}

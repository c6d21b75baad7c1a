// SPDX-License-Identifier: Apache-2.0
package io.varve.server.api;

import io.varve.api.ApiException;
import io.varve.server.Commands;
import io.varve.server.client.JsonText;
import io.varve.server.http.HttpExchange;
import io.varve.server.remote.ApiProtocol;
import java.io.IOException;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/// Answers the routes that have no typed operation yet, for administrators.
public final class LegacyRoutes {
  private final Contract contract = Contract.read();
  private final Commands commands;

  public LegacyRoutes(Commands commands) throws IOException {
    this.commands = commands;
  }

  boolean handle(HttpExchange exchange) throws IOException {
    String path = URI.create(exchange.path()).getPath().replace(ApiProtocol.BASE_PATH, "");
    Contract.Found found = contract.find(exchange.method(), path);
    if (found == null || found.route().command() == null) {
      return false;
    }
    Map<String, String> query = new HashMap<>();
    List<String> words;
    try {
      exchange.query().forEach((name, values) -> query.put(name, values.getFirst()));
      words = Contract.words(found, query, new String(exchange.body(), StandardCharsets.UTF_8));
    } catch (IllegalArgumentException | JsonText.WrongJsonException e) {
      throw ApiException.usage(String.valueOf(e.getMessage()), null);
    }
    Reply reply = CommandReplies.of(commands.run(words), found.route().status());
    exchange.send(
        reply.status(),
        reply.type() + "; charset=UTF-8",
        reply.body().getBytes(StandardCharsets.UTF_8));
    return true;
  }
}

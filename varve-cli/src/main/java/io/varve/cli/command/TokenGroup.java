// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.Role;
import io.varve.api.token.CreateToken;
import io.varve.api.token.IssuedToken;
import io.varve.api.token.ListTokens;
import io.varve.api.token.RevokeToken;
import io.varve.api.token.Token;
import io.varve.api.token.TokenOperations;
import io.varve.cli.text.Table;
import io.varve.ops.Enums;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve token`: bearer tokens for the API on the network.
@Command(
    name = "token",
    description = {
      "Manages tokens for the API on the network.",
      "Each request over HTTPS needs one. The Unix socket needs none.",
    },
    footerHeading = "%nExample:%n",
    footer = "  varve token create portal --role operator",
    subcommands = {TokenGroup.Create.class, TokenGroup.Listing.class, TokenGroup.Revoke.class})
final class TokenGroup {
  private static String pools(Token token) {
    return token.pools().isEmpty() ? "all" : String.join(",", token.pools());
  }

  @Command(
      name = "create",
      description = {
        "Creates a token and prints it.",
        "Varve stores only a hash, so it cannot show the token again.",
        "",
        "A viewer changes nothing and reads no guest data. An operator works on disks, snapshots",
        "and VMs. Everything else needs an admin, who can use any path on the server and so is",
        "equivalent to the server's user.",
      },
      footerHeading = "%nExamples:%n",
      footer = {
        "  varve token create prometheus --role viewer",
        "  varve token create ci --role operator --pool main --expires 90d",
      })
  static final class Create extends Action {
    @Parameters(index = "0", paramLabel = "NAME", description = "its name in the audit log")
    String name = "";

    @Option(
        names = "--role",
        required = true,
        paramLabel = "ROLE",
        description = "viewer, operator or admin")
    Role role = Role.VIEWER;

    @Option(
        names = "--pool",
        paramLabel = "POOL",
        description = "limit it to this pool; repeatable (default: all pools)")
    List<String> pools = new ArrayList<>();

    @Option(
        names = "--expires",
        paramLabel = "TIME",
        description = "end it after this time: 12h, 90d, 2027-12-31 (default: never)")
    @Nullable String expires;

    @Override
    void run(Session session) {
      IssuedToken issued =
          session.call(
              TokenOperations.CREATE,
              new CreateToken(name, role, pools, Times.future(session, expires)));
      session.answer(issued, issued.token());
      Instant end = issued.details().expires();
      if (end != null) {
        session.note("varve: the token expires " + session.time(end));
      }
    }
  }

  @Command(
      name = "list",
      aliases = "ls",
      description = "Lists the tokens.",
      footerHeading = "%nExample:%n",
      footer = "  varve token list")
  static final class Listing extends Action {
    @Override
    void run(Session session) {
      List<Token> tokens = session.call(TokenOperations.LIST, new ListTokens());
      Table table =
          new Table(
              Table.Column.left("NAME"),
              Table.Column.left("ROLE"),
              Table.Column.left("POOLS"),
              Table.Column.left("CREATED"),
              Table.Column.left("EXPIRES"),
              Table.Column.left(""));
      for (Token token : tokens) {
        table.row(
            token.name(),
            Enums.word(token.role()),
            pools(token),
            session.time(token.created()),
            token.expires() == null ? "never" : session.time(token.expires()),
            token.isExpiredAt(session.terminal().clock().instant()) ? "expired" : "");
      }
      session.answer(tokens, table, "no tokens yet: varve token create NAME --role viewer");
    }
  }

  @Command(
      name = "revoke",
      description = {
        "Revokes a token.",
        "It stops working at once, and its event streams and downloads end.",
      },
      footerHeading = "%nExample:%n",
      footer = "  varve token revoke ci")
  static final class Revoke extends Action {
    @Parameters(index = "0", paramLabel = "NAME")
    String name = "";

    @Override
    void run(Session session) {
      Token token = session.call(TokenOperations.REVOKE, new RevokeToken(name));
      session.answer(token, "token " + token.name() + " revoked");
    }
  }
}

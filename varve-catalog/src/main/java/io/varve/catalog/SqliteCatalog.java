// SPDX-License-Identifier: Apache-2.0
package io.varve.catalog;

import io.varve.engine.catalog.Catalog;
import io.varve.engine.catalog.CatalogConflictException;
import io.varve.engine.catalog.CatalogException;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.SQLException;
import org.sqlite.SQLiteConfig;
import org.sqlite.SQLiteDataSource;
import org.sqlite.SQLiteErrorCode;
import org.sqlite.SQLiteException;

/// The catalog in one SQLite file.
///
/// **Durability.** Write-ahead log with `synchronous=FULL`: a transaction that returned survives a
/// crash of the machine. Every transaction begins as a writer (`BEGIN IMMEDIATE`), so that none
/// fails half-way because another process wrote in between; waiting ends after [#BUSY_MILLIS].
///
/// **Threads.** One connection; transactions of one program run one after another.
public final class SqliteCatalog implements Catalog {
  private static final int BUSY_MILLIS = 10_000;

  private final Path file;
  private final Connection connection;

  private SqliteCatalog(Path file, Connection connection) {
    this.file = file;
    this.connection = connection;
  }

  /// Opens the catalog, making or upgrading it where needed.
  ///
  /// @param file in a folder that exists
  /// @throws CatalogException if it cannot be opened
  public static Catalog open(Path file) {
    SQLiteDataSource source = new SQLiteDataSource(config());
    source.setUrl("jdbc:sqlite:" + file.toAbsolutePath());
    Reserve.keep(file);
    try {
      Connection connection = source.getConnection();
      boolean ready = false;
      try {
        Schema.prepare(connection, file.resolveSibling(file.getFileName() + ".migrating"));
        ready = true;
      } finally {
        if (!ready) {
          connection.close();
        }
      }
      return new SqliteCatalog(file, connection);
    } catch (SQLException e) {
      throw new CatalogException("catalog " + file + " cannot be opened: " + reason(e), e);
    }
  }

  /// The catalog of a home, as the command line has it: a program and its user see the same pools.
  ///
  /// @param home a folder that exists, such as that of [io.varve.engine.VarveHome]
  public static Catalog ofHome(Path home) {
    return open(home.resolve("catalog.db"));
  }

  /// SQLite has many words for a folder of another user.
  private static String reason(SQLException e) {
    return e instanceof SQLiteException sqlite
            && (sqlite.getResultCode().code & 0xff) == SQLiteErrorCode.SQLITE_READONLY.code
        ? "permission denied"
        : String.valueOf(e.getMessage());
  }

  private static SQLiteConfig config() {
    SQLiteConfig config = new SQLiteConfig();
    config.setJournalMode(SQLiteConfig.JournalMode.WAL);
    config.setSynchronous(SQLiteConfig.SynchronousMode.FULL);
    config.enforceForeignKeys(true);
    config.setBusyTimeout(BUSY_MILLIS);
    return config;
  }

  @Override
  public synchronized <T> T inTransaction(Work<T> work) {
    try {
      return ImmediateTransaction.run(connection, () -> work.run(new SqlTx(connection)));
    } catch (SqlTx.Failure e) {
      throw translated(e.sql());
    } catch (SQLException e) {
      throw translated(e);
    }
  }

  private CatalogException translated(SQLException e) {
    if (e instanceof SQLiteException sqlite
        && (sqlite.getResultCode().code & 0xff) == SQLiteErrorCode.SQLITE_CONSTRAINT.code) {
      return new CatalogConflictException(
          "catalog "
              + file
              + ": it already exists, or its owner was deleted ("
              + sqlite.getMessage()
              + ")");
    }
    return new CatalogException("catalog " + file + ": " + e.getMessage(), e);
  }

  @Override
  public synchronized void close() {
    try {
      connection.close();
    } catch (SQLException e) {
      throw translated(e);
    }
  }
}

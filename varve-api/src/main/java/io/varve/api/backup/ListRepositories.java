// SPDX-License-Identifier: Apache-2.0
package io.varve.api.backup;

import io.varve.api.Doc;

@Doc("Lists the repositories of the server's home.")
public record ListRepositories() {}

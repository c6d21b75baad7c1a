// SPDX-License-Identifier: Apache-2.0
package io.varve.api.backup;

import io.varve.api.Doc;

@Doc("Names a repository.")
public record NameRepository(@Doc("Its name.") String repository) {}

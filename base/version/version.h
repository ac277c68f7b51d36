/* The version of Quorate. The binaries report it, and CMakeLists.txt reads it from here for the man
 * pages. The "-dev" suffix marks a build between releases. */
#ifndef BASE_VERSION_VERSION_H_
#define BASE_VERSION_VERSION_H_

#define QUORATE_VERSION "0.9.0-dev"

#endif /* BASE_VERSION_VERSION_H_ */

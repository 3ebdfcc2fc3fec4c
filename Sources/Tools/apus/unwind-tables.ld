/* Swift code keeps frame pointers, which backtraces and profiles follow, and it never unwinds. */
SECTIONS { /DISCARD/ : { *.swift.o(.eh_frame) } } INSERT AFTER .text;

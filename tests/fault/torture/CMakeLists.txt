# picket-torture is for users too: it is installed with the product.
add_subdirectory(worker)
install(PROGRAMS picket-torture DESTINATION ${CMAKE_INSTALL_BINDIR})
install(TARGETS picket-torture-worker RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
install(TARGETS picket-failpoints LIBRARY DESTINATION lib/picket)
install(DIRECTORY . DESTINATION lib/picket/torture
        FILES_MATCHING PATTERN "*.py" PATTERN "*.java" PATTERN "timeline.html" PATTERN worker EXCLUDE PATTERN __pycache__ EXCLUDE)

suffrage_group: suffrage
suffrage_marks: []
suffrage_settings: {}
